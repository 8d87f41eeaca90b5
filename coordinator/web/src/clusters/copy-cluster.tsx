import { Button } from '@mantine/core'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { IconRocket } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'

/** Opens the form for a new cluster with another cluster's definition. */
export function CopyCluster({
  cluster,
  label = 'Create a copy',
}: {
  readonly cluster: Pick<Cluster, 'id'>
  readonly label?: string
}) {
  return (
    <Button
      leftSection={<IconRocket size={16} />}
      renderRoot={(props) => <Link to="/clusters/new" search={{ from: cluster.id }} {...props} />}
    >
      {label}
    </Button>
  )
}
