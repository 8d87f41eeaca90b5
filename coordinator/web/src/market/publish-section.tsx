import { Stack, Text, Title } from '@mantine/core'
import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import { useQuery } from '@tanstack/react-query'
import { VersionText } from '../contexts/versions/version-text.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { ListingStatus } from './listing-status.tsx'
import { ownEntryQuery } from './market-queries.ts'
import { PrivateValueCheck } from './private-value-check.tsx'
import { PublishForm } from './publish-form.tsx'

interface PublishSectionProps {
  readonly context: Context
  readonly etag: string
}

/** Lets the owner publish or withdraw a context's latest version. */
export function PublishSection({ context, etag }: PublishSectionProps) {
  const entry = useQuery(ownEntryQuery(context))
  const { version, format } = context.latest
  const thing = { id: context.id, name: context.name, version, description: context.description }
  return (
    <Stack maw={720}>
      <Title order={2}>Publish to the market</Title>
      {format === 'age' ? (
        <Text>The latest version is sealed, so no one else could read it. Save an unsealed version to publish it.</Text>
      ) : (
        <QueryView query={entry} what="listing">
          {(published) => (
            <>
              {published !== null && <ListingStatus entry={published} />}
              {published?.version === version ? (
                <PublishForm thing={thing} entry={published} />
              ) : (
                <VersionText contextId={context.id} version={version}>
                  {(text) => (
                    <PrivateValueCheck key={version} context={context} etag={etag} text={text}>
                      <PublishForm thing={thing} entry={published} />
                    </PrivateValueCheck>
                  )}
                </VersionText>
              )}
            </>
          )}
        </QueryView>
      )}
    </Stack>
  )
}
