import { Alert, Group, Text } from '@mantine/core'
import type { ClusterMesh } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import { IconClockPause } from '@tabler/icons-react'
import { formatShortDuration } from './format-member.ts'
import type { Staleness } from './freshness.ts'
import { countStatuses } from './member-list.ts'
import { StatusCountsText } from './status-counts.tsx'

interface MeshSummaryProps {
  readonly mesh: ClusterMesh
  readonly staleness: Staleness | undefined
  /** Time since the last response. */
  readonly ageMs: number
}

/** Shows member counts by status, the age of the data, and a warning if it is stale. */
export function MeshSummary({ mesh, staleness, ageMs }: MeshSummaryProps) {
  return (
    <>
      {staleness !== undefined && (
        <Alert color="yellow" variant="light" icon={<IconClockPause />} title={staleness.title} role="status">
          {staleness.detail}
        </Alert>
      )}
      <Group gap="lg" data-stale={staleness === undefined ? undefined : true}>
        <StatusCountsText counts={countStatuses(mesh.members)} />
        <Text size="sm" c="dimmed">
          Updated {formatShortDuration(ageMs)} ago
        </Text>
      </Group>
    </>
  )
}
