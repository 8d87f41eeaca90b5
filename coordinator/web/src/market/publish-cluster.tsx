import { Stack, Text, Title } from '@mantine/core'
import { findPrivateInDefinition, privateInDefinitionWords } from '@muster/contexts/market/private-definition.ts'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { useMemo, useState } from 'react'
import { QueryView } from '../shell/query-view.tsx'
import { DeprecateForm } from './deprecate-form.tsx'
import { InMarket } from './in-market.tsx'
import { ownEntryQuery } from './market-queries.ts'
import { PrivateValueAlert } from './private-value-alert.tsx'
import { PublishForm } from './publish-form.tsx'

/** Where its owner publishes the latest definition of a cluster, and takes it back. */
export function PublishCluster({ cluster: { id, name, version, definition } }: { readonly cluster: Cluster }) {
  const found = useMemo(
    () => [...new Set(findPrivateInDefinition(definition).map(privateInDefinitionWords))],
    [definition],
  )
  const [isAccepted, setAccepted] = useState(false)
  const entry = useQuery(ownEntryQuery({ id, name }))
  return (
    <Stack maw={720}>
      <Title order={2}>Publish its definition for everybody</Title>
      <Text size="sm">
        Others see services and clouds, and make clusters of their own from it. Machines, members, costs and budget stay
        yours alone. Publish the contexts that it names first.
      </Text>
      <QueryView query={entry} what="entry">
        {(published) => (
          <>
            {published !== null && <InMarket entry={published} />}
            {found.length === 0 || isAccepted || published?.version === version ? (
              <PublishForm thing={{ id, version, description: definition.description ?? '' }} entry={published} />
            ) : (
              <PrivateValueAlert
                places={found}
                advice="Take them out of the definition first."
                onAccept={() => setAccepted(true)}
              />
            )}
            {published !== null && <DeprecateForm entry={published} />}
          </>
        )}
      </QueryView>
    </Stack>
  )
}
