import { Alert, Paper, Stack, Text, Title } from '@mantine/core'
import { formatKeptVolumes, keptVolumes, volumesOfCluster } from '@muster/clusters/operations/volumes.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { VolumeTable } from './volume-table.tsx'

/** Shows a cluster's volumes. */
export function ClusterVolumes({ deployment }: { readonly deployment: Deployment | null }) {
  const volumes = volumesOfCluster(deployment ?? { clouds: [] })
  return (
    <Paper component="section" withBorder p="md" aria-label="Volumes">
      <Stack gap="sm">
        <Title order={2}>Volumes</Title>
        {volumes.length === 0 ? (
          <Text size="sm">
            This cluster has no volumes. Add one to its definition to keep files when machines are replaced.
          </Text>
        ) : (
          <VolumeTable volumes={volumes} />
        )}
      </Stack>
    </Paper>
  )
}

/** Says which volumes outlive a cluster, and what they cost. Renders nothing if there are none. */
export function KeptVolumes({ deployment }: { readonly deployment: Deployment | undefined }) {
  const kept = formatKeptVolumes(keptVolumes(deployment))
  if (kept === undefined) return null
  return (
    <Alert color="blue" variant="light" className="breakable">
      {kept} You can delete volumes on their cloud’s page.
    </Alert>
  )
}
