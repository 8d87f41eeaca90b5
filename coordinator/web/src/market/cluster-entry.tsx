import { Stack } from '@mantine/core'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { MarketEntry } from '@muster/protocol/wire/contexts/market.ts'
import { useQuery } from '@tanstack/react-query'
import { clusterQuery } from '../api/queries.ts'
import { CopyCluster } from '../clusters/copy-cluster.tsx'
import { CompareDefinitionVersions } from '../clusters/definition/compare-definition-versions.tsx'
import { DefinitionParts } from '../clusters/definition/definition-view.tsx'
import { ClusterReview, useClusterReview } from '../plan/cluster-review.tsx'
import { QueryView } from '../shell/query-view.tsx'

/** Actions for a cluster listing. */
export function ClusterActions({ id }: { readonly id: string }) {
  return <CopyCluster cluster={{ id }} label="Use this cluster" />
}

function EntryReview({ definition }: { readonly definition: ClusterDefinition }) {
  return <ClusterReview review={useClusterReview(definition)} />
}

/** Shows a cluster listing's services and clouds, and the changes between its versions. */
export function ClusterContents({ entry: { id, owner } }: { readonly entry: MarketEntry }) {
  const cluster = useQuery(clusterQuery(id))
  return (
    <Stack gap="xl">
      <QueryView query={cluster} what="definition">
        {({ value: { definition } }) => (
          <Stack gap="lg">
            <DefinitionParts definition={copyDefinition({ owner, definition })} isOwn={false} />
            <EntryReview definition={copyDefinition({ owner, definition })} />
          </Stack>
        )}
      </QueryView>
      <CompareDefinitionVersions cluster={{ id, owner }} title="What’s new" />
    </Stack>
  )
}
