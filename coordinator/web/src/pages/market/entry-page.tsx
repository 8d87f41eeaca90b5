import { Group, Stack, Text, Typography } from '@mantine/core'
import { formatEntryUsage } from '@muster/contexts/market/format-usage.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { isCluster } from '@muster/protocol/wire/contexts/market.ts'
import { useQuery } from '@tanstack/react-query'
import { useParams } from '@tanstack/react-router'
import { useMemo } from 'react'
import { ClusterActions, ClusterContents } from '../../market/cluster-entry.tsx'
import { ContextActions, ContextContents } from '../../market/context-entry.tsx'
import { DeprecationNote } from '../../market/deprecation-note.tsx'
import { OfficialBadge, TagList } from '../../market/entry-card.tsx'
import { ListingActions } from '../../market/listing-actions.tsx'
import { renderDescription } from '../../market/markdown.ts'
import { entryQuery } from '../../market/market-queries.ts'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'
import { AgeText } from '../../shell/time/age-text.tsx'

/** `/market/$id` */
export function EntryPage() {
  const { id } = useParams({ from: '/signed-in/market/$id' })
  const entry = useQuery(entryQuery(id))
  return (
    <Page
      title={entry.data === undefined ? 'Market' : referenceOf(entry.data)}
      lead={entry.data?.summary}
      actions={
        entry.data !== undefined &&
        (isCluster(entry.data) ? <ClusterActions id={id} /> : <ContextActions entry={entry.data} />)
      }
    >
      <QueryView query={entry} what="listing">
        {(loaded) => {
          const { tags, license, version, publishedAt, description, deprecation, isOfficial, usage } = loaded
          return (
            <Stack gap="xl">
              <DeprecationNote deprecation={deprecation} />
              <Group justify="space-between">
                <Group gap={6}>
                  {isOfficial && <OfficialBadge />}
                  <TagList tags={tags} />
                </Group>
                <Text size="sm" c="dimmed" component="div">
                  Version {version}, published <AgeText at={publishedAt} /> · License: {license}
                </Text>
              </Group>
              <ListingActions entry={loaded} />
              {usage !== undefined && <Text size="sm">Used by {formatEntryUsage(usage)}.</Text>}
              {description !== '' && <Description text={description} />}
              {isCluster(loaded) ? <ClusterContents entry={loaded} /> : <ContextContents entry={loaded} />}
            </Stack>
          )
        }}
      </QueryView>
    </Page>
  )
}

function Description({ text }: { readonly text: string }) {
  const elements = useMemo(() => renderDescription(text), [text])
  return (
    <Typography maw={820} className="breakable">
      {elements}
    </Typography>
  )
}
