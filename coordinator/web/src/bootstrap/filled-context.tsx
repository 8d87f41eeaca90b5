import { Stack, Text } from '@mantine/core'
import { type Parameter, readParameters } from '@muster/contexts/parameters/declarations.ts'
import { NO_VALUES } from '@muster/contexts/parameters/fill-in.ts'
import { renderContext } from '@muster/contexts/parameters/render-context.ts'
import { valueProblem } from '@muster/contexts/parameters/value-problem.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { isError } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import type { ParameterRecord } from '@muster/protocol/wire/contexts/parameters.ts'
import { type ReactNode, useMemo, useState } from 'react'
import { KeyField } from '../context-form/key-field.tsx'

interface FilledContextProps {
  readonly text: string
  readonly children: (filled: string) => ReactNode
}

/**
 * Prompts for the parameters of a context that is embedded in user-data. An unpaired machine has no owner to prompt
 * later.
 */
export function FilledContext({ text, children }: FilledContextProps) {
  const [values, setValues] = useState<ParameterRecord>({})
  const parameters = useMemo(() => readParameters(decodeContext(text)).parameters, [text])
  const filled = useMemo(
    () => renderContext(text, { given: new Map(Object.entries(values)), kept: NO_VALUES }),
    [text, values],
  )
  if (parameters.length === 0) return children(text)
  const problemOf = (one: Parameter) => valueProblem(one, values[one.key] ?? '')?.message
  const hasMissingValues = filled.diagnostics.some(({ code }) => code === 'parameter-missing')
  // Do not repeat errors that a field already shows.
  const hasFieldError = parameters.some((one) => problemOf(one) !== undefined)
  const problems = filled.diagnostics.filter(
    (one) => isError(one) && one.code !== 'parameter-missing' && !hasFieldError,
  )
  return (
    <>
      <Stack gap="sm" component="section" aria-label="Context parameters" maw={560}>
        {parameters.map((one) => (
          <KeyField
            key={one.key}
            schema={one}
            value={values[one.key] ?? one.default}
            problem={problemOf(one)}
            onChange={(value) => {
              const { [one.key]: _, ...others } = values
              setValues(value === undefined ? others : { ...others, [one.key]: value })
            }}
            commitMode="change"
          />
        ))}
      </Stack>
      {filled.text !== undefined && children(filled.text)}
      {hasMissingValues && <Text size="sm">The user-data appears here once all required parameters are set.</Text>}
      {problems.map(({ message }) => (
        <Text key={message} size="sm" c="red" role="alert">
          {message}.
        </Text>
      ))}
    </>
  )
}
