import { Button, Group, Pill, Stack, Text, TextInput } from '@mantine/core'
import { IconSearch } from '@tabler/icons-react'
import { useInfiniteQuery } from '@tanstack/react-query'
import { useNavigate, useSearch } from '@tanstack/react-router'
import { EntryCard } from '../../market/entry-card.tsx'
import { marketQuery } from '../../market/market-queries.ts'
import { HelpLink } from '../../shell/help-link.tsx'
import { NoMatch } from '../../shell/no-match.tsx'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'

/** `/market` */
export function MarketPage() {
  const search = useSearch({ from: '/signed-in/market' })
  const navigate = useNavigate({ from: '/market' })
  const entries = useInfiniteQuery(marketQuery(search))
  const { query = '', tag } = search
  return (
    <Page
      title="Market"
      lead={
        <>
          Public contexts and clusters. Listings by <b>muster</b> are built in, and the rest are published by users.{' '}
          <HelpLink document="guides/market" about="the market" />
        </>
      }
    >
      <Group>
        <TextInput
          type="search"
          aria-label="Search the market"
          placeholder="Search by name, purpose or tag"
          leftSection={<IconSearch size={16} />}
          flex="1 1 260px"
          maw={420}
          value={query}
          onChange={(event) => {
            const { value } = event.currentTarget
            void navigate({ search: (old) => ({ ...old, query: value === '' ? undefined : value }), replace: true })
          }}
        />
        {tag !== undefined && (
          <Pill
            size="lg"
            withRemoveButton
            removeButtonProps={{ 'aria-label': `Remove tag filter ${tag}` }}
            onRemove={() => void navigate({ search: (old) => ({ ...old, tag: undefined }) })}
          >
            {tag}
          </Pill>
        )}
      </Group>
      <QueryView query={entries} what="market">
        {({ pages }) => {
          const items = pages.flatMap((page) => page.items)
          const filter = query === '' ? (tag ?? '') : query
          if (items.length === 0)
            return filter === '' ? <Text size="sm">No listings yet.</Text> : <NoMatch search={filter} />
          return (
            <Stack>
              <Stack component="ul" gap="sm" m={0} p={0} style={{ listStyle: 'none' }}>
                {items.map((entry) => (
                  <EntryCard key={entry.id} entry={entry} />
                ))}
              </Stack>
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
