import { Stack } from '@mantine/core'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useNavigate } from '@tanstack/react-router'
import { PublishedNote } from '../market/published-note.tsx'
import { SharedNote } from '../sharing/shared-note.tsx'
import { SHARED_CLUSTERS } from './cluster-sharing.ts'
import { DefinitionView } from './definition/definition-view.tsx'

/** View of another user's cluster. It shows the definition but no machines or members. */
export function SharedCluster({ cluster, etag }: { readonly cluster: Cluster; readonly etag: string }) {
  const navigate = useNavigate()
  return (
    <Stack>
      {cluster.isPublished === true ? (
        <PublishedNote thing={cluster} />
      ) : (
        <SharedNote kind={SHARED_CLUSTERS} thing={cluster} onGone={() => void navigate({ to: '/clusters' })} />
      )}
      <DefinitionView cluster={cluster} etag={etag} />
    </Stack>
  )
}
