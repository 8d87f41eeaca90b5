import { Badge, Group, Stack, Text } from '@mantine/core'
import type { DefinitionDifference } from '@muster/clusters/definition/compare-definitions.ts'

/** Label and color for each kind of change. */
export const CHANGE_STYLES: Readonly<
  Record<DefinitionDifference['change'], { readonly label: string; readonly color: string }>
> = {
  added: { label: 'added', color: 'green' },
  changed: { label: 'changed', color: 'blue' },
  removed: { label: 'removed', color: 'red' },
}

/** Lists the added, changed and removed parts of a cluster definition. */
export function DifferenceList({ differences }: { readonly differences: readonly DefinitionDifference[] }) {
  return (
    <Stack gap="sm" component="ul" m={0} p={0} style={{ listStyle: 'none' }} aria-label="Differences">
      {differences.map(({ change, subject, details }) => (
        <li key={subject}>
          <Group gap="xs">
            <Badge size="sm" variant="light" tt="none" color={CHANGE_STYLES[change].color}>
              {CHANGE_STYLES[change].label}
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
