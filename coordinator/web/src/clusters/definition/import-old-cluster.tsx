import { Alert, Button, List, Stack, Text } from '@mantine/core'
import { type ImportNote, importCluster } from '@muster/clusters/definition/import-cernvm-online.ts'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { cloudsQuery } from '../../api/cloud-queries.ts'
import { useCreateContext } from '../../api/context-mutations.ts'
import { ProblemAlert } from '../../shell/problem-alert.tsx'

interface ImportOldClusterProps {
  /** Text of a CernVM Online cluster. */
  readonly text: string
  /** Called with the new definition after the contexts it references have been saved. */
  readonly onImport: (definition: string, notes: readonly ImportNote[]) => void
}

/** Converts a CernVM Online cluster into two contexts and a definition that uses all of the account's clouds. */
export function ImportOldCluster({ text, onImport }: ImportOldClusterProps) {
  const clouds = useQuery(cloudsQuery)
  const create = useCreateContext()
  const [refusal, setRefusal] = useState<string>()
  const names = clouds.data?.filter(({ owner }) => owner === undefined).map(({ name }) => name) ?? []

  const convert = async () => {
    const imported = importCluster(text, names.length === 0 ? ['my-cloud'] : names)
    if ('message' in imported) return setRefusal(`${imported.message}. ${imported.hint}`)
    for (const { name, text: body } of imported.contexts) {
      await create.mutateAsync({ name, description: 'From CernVM Online', format: 'plain', body, note: '' })
    }
    onImport(imported.definition, imported.notes)
  }
  return (
    <Alert variant="light" title="This is a CernVM Online cluster">
      <Stack gap="xs" align="flex-start">
        <Text size="sm">
          Its head and worker settings are saved as two unsealed contexts in your account. You can review the definition
          before anything launches.
        </Text>
        <Button size="xs" loading={create.isPending} onClick={() => void convert().catch(() => undefined)}>
          Convert to a definition
        </Button>
        {refusal !== undefined && (
          <Text c="red" size="sm" role="alert">
            {refusal}
          </Text>
        )}
        {create.error !== null && <ProblemAlert error={create.error} />}
      </Stack>
    </Alert>
  )
}

/** Lists which settings of an imported cluster were converted and which were skipped. */
export function ImportNotes({ notes }: { readonly notes: readonly ImportNote[] }) {
  return (
    <Alert variant="light" title="Imported from a CernVM Online cluster">
      <List size="sm">
        {notes.map(({ line, key, isTaken, text }) => (
          <List.Item key={line}>
            Line {line}, {key}: {isTaken ? 'converted to' : 'skipped:'} {text}
          </List.Item>
        ))}
      </List>
    </Alert>
  )
}
