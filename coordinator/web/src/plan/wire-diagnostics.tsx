import { List, Text } from '@mantine/core'
import { parametersInLine } from '@muster/contexts/parameters/uses.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { useMemo } from 'react'
import type { MachinePlan } from './change-groups.ts'

interface WireDiagnosticsProps {
  readonly diagnostics: MachinePlan['diagnostics']
  /**
   * The context's text, used to name parameters instead of line numbers, which mean little to someone who only enters
   * values.
   */
  readonly context?: string | undefined
}

/** Lists the problems that the machine found in a context, by parameter or line. */
export function WireDiagnostics({ diagnostics, context }: WireDiagnosticsProps) {
  const document = useMemo(() => (context === undefined ? undefined : decodeContext(context)), [context])
  if (diagnostics.length === 0) return null
  const locationOf = (line: number) => {
    const names = document === undefined ? [] : parametersInLine(document, line)
    return names.length > 0 ? names.join(', ') : `Line ${line}`
  }
  return (
    <List size="sm" spacing={4}>
      {diagnostics.map((diagnostic) => (
        <List.Item key={`${diagnostic.code}-${diagnostic.line}-${diagnostic.column}-${diagnostic.message}`}>
          <Text span size="sm" className="breakable">
            {diagnostic.line > 0 && <b>{locationOf(diagnostic.line)}: </b>}
            {diagnostic.message}
          </Text>
          {diagnostic.hint !== undefined && (
            <Text size="sm" c="dimmed" className="breakable">
              {diagnostic.hint}
            </Text>
          )}
        </List.Item>
      ))}
    </List>
  )
}
