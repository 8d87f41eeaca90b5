import { Button, EmptyState, Group, SimpleGrid, Stack, Text } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { formatCount } from '@muster/protocol/format/count.ts'
import { IconSearchOff } from '@tabler/icons-react'
import { useInfiniteQuery } from '@tanstack/react-query'
import { Link, useSearch } from '@tanstack/react-router'
import { EntryCard } from '../../market/entry-card.tsx'
import { MarketFilters } from '../../market/market-filters.tsx'
import { marketQuery } from '../../market/market-queries.ts'
import { decodeMarketSearch } from '../../market/market-search.ts'
import { HelpLink } from '../../shell/help-link.tsx'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'

const TYPING_PAUSE_MS = 150

/** `/market` */
export function MarketPage() {
  const search = useSearch({ from: '/signed-in/market' })
  // Anonymous visitors are rate limited, so not every keystroke is a request.
  const [query] = useDebouncedValue(search.query, TYPING_PAUSE_MS)
  const entries = useInfiniteQuery(marketQuery(decodeMarketSearch({ ...search, query })))
  return (
    <Page
      title="Market"
      lead={
        <>
          Ready-made clusters, and contexts that set up a single machine. Listings by <b>muster</b> are built in, and
          the rest are published by users. <HelpLink document="guides/teams/market" about="the market" />
        </>
      }
    >
      <MarketFilters search={search} />
      <QueryView query={entries} what="market">
        {({ pages }) => {
          const items = pages.flatMap((page) => page.items)
          if (items.length === 0) return <NoListings />
          return (
            <Stack>
              <Text size="sm" c="dimmed" role="status">
                {entries.hasNextPage && 'First '}
                {formatCount(items.length, 'listing')}
              </Text>
              <SimpleGrid
                component="ul"
                aria-label="Listings"
                cols={{ base: 1, xs: 2, lg: 3 }}
                m={0}
                p={0}
                style={{ listStyle: 'none' }}
              >
                {items.map((entry) => (
                  <EntryCard key={entry.id} entry={entry} />
                ))}
              </SimpleGrid>
              {entries.hasNextPage && (
                <Group justify="center">
                  <Button
                    variant="default"
                    loading={entries.isFetchingNextPage}
                    onClick={() => void entries.fetchNextPage()}
                  >
                    Show more
                  </Button>
                </Group>
              )}
            </Stack>
          )
        }}
      </QueryView>
    </Page>
  )
}

function NoListings() {
  return (
    <Stack align="center" py="xl">
      <EmptyState icon={<IconSearchOff />} title="No results" description="Try fewer search terms or filters." />
      <Button variant="default" renderRoot={(props) => <Link to="/market" search={{}} {...props} />}>
        Show all listings
      </Button>
    </Stack>
  )
}
