import { List, Stack, Text, Title } from '@mantine/core'
import type { ClusterMesh } from '@muster/protocol/wire/cluster-mesh.ts'
import { describeTime } from '../shell/time-text.ts'

/** Machines that may join and have not yet. */
export function AwaitedList({ awaited }: Pick<ClusterMesh, 'awaited'>) {
  if (awaited.length === 0) return null
  return (
    <Stack gap="xs" component="section" aria-label="Waiting to join">
      <Title order={2}>Waiting to join</Title>
      <Text size="sm" c="dimmed">
        These machines have a token but have not joined yet.
      </Text>
      <List size="sm">
        {awaited.map(({ service, cloud, slot, generation, expiresAt }) => (
          <List.Item key={`${cloud}/${service}/${slot}/${generation}`}>
            {service}/{slot} in {cloud}, generation {generation}, token valid until {describeTime(expiresAt)}
          </List.Item>
        ))}
      </List>
    </Stack>
  )
}
