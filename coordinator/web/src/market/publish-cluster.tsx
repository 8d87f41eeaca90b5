import { Stack, Text, Title } from '@mantine/core'
import { findPrivateInDefinition, formatPrivateInDefinition } from '@muster/contexts/market/private-definition.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { useMemo, useState } from 'react'
import { QueryView } from '../shell/query-view.tsx'
import { ListingStatus } from './listing-status.tsx'
import { ownEntryQuery } from './market-queries.ts'
import { PrivateValueAlert } from './private-value-alert.tsx'
import { PublishForm } from './publish-form.tsx'

/** Lets the owner publish or withdraw a cluster's latest definition. */
export function PublishCluster({ cluster: { id, name, version, definition } }: { readonly cluster: Cluster }) {
  const found = useMemo(
    () => [...new Set(findPrivateInDefinition(definition).map(formatPrivateInDefinition))],
    [definition],
  )
  const [isAccepted, setAccepted] = useState(false)
  const entry = useQuery(ownEntryQuery({ id, name }))
  return (
    <Stack maw={720}>
      <Title order={2}>Publish to the market</Title>
      <Text size="sm">
        Others can view the definition’s services and clouds and create their own clusters from it. Machines, members,
        costs and budget stay private. Publish the contexts it references first.
      </Text>
      <QueryView query={entry} what="listing">
        {(published) => (
          <>
            {published !== null && <ListingStatus entry={published} />}
            {found.length === 0 || isAccepted || published?.version === version ? (
              <PublishForm thing={{ id, name, version, description: definition.description ?? '' }} entry={published} />
            ) : (
              <PrivateValueAlert
                locations={found}
                advice="Remove them from the definition first."
                onAccept={() => setAccepted(true)}
              />
            )}
          </>
        )}
      </QueryView>
    </Stack>
  )
}
