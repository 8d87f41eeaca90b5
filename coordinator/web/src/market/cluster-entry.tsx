import { Stack } from '@mantine/core'
import { copyDefinition } from '@muster/clusters/definition/copy-definition.ts'
import type { MarketEntry } from '@muster/protocol/wire/market.ts'
import { useQuery } from '@tanstack/react-query'
import { clusterQuery } from '../api/queries.ts'
import { ClusterNotices } from '../clusters/cluster-notices.tsx'
import { CompareDefinitionVersions } from '../clusters/compare-definition-versions.tsx'
import { CopyCluster } from '../clusters/copy-cluster.tsx'
import { DefinitionParts } from '../clusters/definition-view.tsx'
import { QueryView } from '../shell/query-view.tsx'

/** What can be done with a definition of the market. */
export function ClusterActions({ id }: { readonly id: string }) {
  const { data: cluster } = useQuery(clusterQuery(id))
  // Its owner has the cluster itself.
  return cluster?.value.owner !== undefined && <CopyCluster cluster={cluster.value} />
}

/** Services and clouds of a definition of the market, and what its versions have changed. */
export function ClusterContents({ entry: { id, owner } }: { readonly entry: MarketEntry }) {
  const cluster = useQuery(clusterQuery(id))
  return (
    <Stack gap="xl">
      <QueryView query={cluster} what="definition">
        {({ value: { definition } }) => (
          <Stack gap="lg">
            <ClusterNotices cluster={{ owner, definition }} />
            <DefinitionParts definition={copyDefinition({ owner, definition })} isOwn={false} />
          </Stack>
        )}
      </QueryView>
      <CompareDefinitionVersions cluster={{ id, owner }} title="What’s new" />
    </Stack>
  )
}
