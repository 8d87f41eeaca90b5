import { Group, Stack, Text, Typography } from '@mantine/core'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { isCluster, type MarketEntry } from '@muster/protocol/wire/contexts/market.ts'
import { useQuery } from '@tanstack/react-query'
import { useParams, useRouteContext } from '@tanstack/react-router'
import { useMemo } from 'react'
import { RunClusterOnComputer } from '../../computers/run-cluster-on-computer.tsx'
import { RunOnComputer } from '../../computers/run-on-computer.tsx'
import { ListingIcon } from '../../market/appearance.tsx'
import { ClusterActions, ClusterContents } from '../../market/cluster-entry.tsx'
import { ContextActions, ContextContents } from '../../market/context-entry.tsx'
import { EntryBadges, TagList } from '../../market/entry-card.tsx'
import { ListingActions } from '../../market/listing-actions.tsx'
import { renderDescription } from '../../market/markdown.ts'
import { entryQuery } from '../../market/market-queries.ts'
import { SignInButton } from '../../shell/frame/visitor-frame.tsx'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'
import { AgeText } from '../../shell/time/age-text.tsx'

/** `/market/$id` */
export function EntryPage() {
  const { id } = useParams({ from: '/signed-in/market/$id' })
  const { isVisitor } = useRouteContext({ from: '/signed-in' })
  const entry = useQuery(entryQuery(id))
  return (
    <Page
      title={entry.data?.title ?? 'Market'}
      lead={entry.data?.summary}
      actions={
        entry.data !== undefined &&
        (isVisitor ? <SignInButton label="Sign in to use it" /> : <Actions entry={entry.data} />)
      }
    >
      <QueryView query={entry} what="listing">
        {(loaded) => {
          const { tags, license, version, publishedAt, description } = loaded
          return (
            <Stack gap="xl">
              <Group wrap="nowrap" align="flex-start">
                <ListingIcon icon={loaded.icon} category={loaded.category} size={56} />
                <Stack gap={8} miw={0}>
                  <Text size="sm" c="dimmed" component="div" className="breakable">
                    <b>{referenceOf(loaded)}</b> · Version {version}, published <AgeText at={publishedAt} /> · License:{' '}
                    {license}
                  </Text>
                  <Group gap={6}>
                    <EntryBadges entry={loaded} />
                    <TagList tags={tags} />
                  </Group>
                </Stack>
              </Group>
              {!isVisitor && <ListingActions entry={loaded} />}
              {description !== '' && <Description text={description} />}
              {isVisitor ? (
                <Text size="sm" c="dimmed">
                  Sign in to see its settings and a preview of what it does.
                </Text>
              ) : (
                <Contents entry={loaded} />
              )}
            </Stack>
          )
        }}
      </QueryView>
    </Page>
  )
}

function Actions({ entry }: { readonly entry: MarketEntry }) {
  return isCluster(entry) ? (
    <>
      <RunClusterOnComputer reference={referenceOf(entry)} />
      <ClusterActions id={entry.id} />
    </>
  ) : (
    <>
      <RunOnComputer context={entry} />
      <ContextActions entry={entry} />
    </>
  )
}

function Contents({ entry }: { readonly entry: MarketEntry }) {
  return isCluster(entry) ? <ClusterContents entry={entry} /> : <ContextContents entry={entry} />
}

function Description({ text }: { readonly text: string }) {
  const elements = useMemo(() => renderDescription(text), [text])
  return (
    <Typography maw={820} className="breakable">
      {elements}
    </Typography>
  )
}
