import { Badge, Group, Stack, Text } from '@mantine/core'
import { compareDefinitions, type DefinitionDifference } from '@muster/clusters/definition/compare-definitions.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { useMemo } from 'react'

const LOOK: Readonly<Record<DefinitionDifference['change'], { readonly word: string; readonly color: string }>> = {
  added: { word: 'added', color: 'green' },
  changed: { word: 'changed', color: 'blue' },
  removed: { word: 'removed', color: 'red' },
}

interface DefinitionDifferencesProps {
  readonly before: ClusterDefinition
  readonly after: ClusterDefinition
}

/** What clusters of two definitions have differently: services, machines, contexts, clouds. */
export function DefinitionDifferences({ before, after }: DefinitionDifferencesProps) {
  const differences = useMemo(() => compareDefinitions(before, after), [before, after])
  if (differences.length === 0) return <Text size="sm">Both versions define the same cluster.</Text>
  return (
    <Stack gap="sm" component="ul" m={0} p={0} style={{ listStyle: 'none' }} aria-label="Differences">
      {differences.map(({ change, subject, details }) => (
        <li key={subject}>
          <Group gap="xs">
            <Badge size="sm" variant="light" tt="none" color={LOOK[change].color}>
              {LOOK[change].word}
            </Badge>
            <Text size="sm" fw={600}>
              {subject}
            </Text>
          </Group>
          {details.map((detail) => (
            <Text key={detail} size="sm" className="breakable" ml="md">
              {detail}
            </Text>
          ))}
        </li>
      ))}
    </Stack>
  )
}
