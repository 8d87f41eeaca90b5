import { Button, Group, NativeSelect, Pill, Stack, TextInput } from '@mantine/core'
import { Category, MARKET_SORTS, type MarketSort } from '@muster/protocol/wire/contexts/market.ts'
import { IconSearch } from '@tabler/icons-react'
import { useNavigate } from '@tanstack/react-router'
import { CATEGORIES } from './appearance.tsx'
import { decodeMarketSearch, type MarketSearch } from './market-search.ts'

const KINDS = [
  { value: '', label: 'All kinds' },
  { value: 'cluster', label: 'Clusters' },
  { value: 'context', label: 'Contexts' },
]
const SORTS: Readonly<Record<MarketSort, string>> = {
  relevance: 'Most relevant',
  stars: 'Most stars',
  newest: 'Newest',
  title: 'Title, A to Z',
}

/** The market's search box, filters and sort order. Their state is in the URL, so a view can be shared. */
export function MarketFilters({ search }: { readonly search: MarketSearch }) {
  const navigate = useNavigate({ from: '/market' })
  const set = (name: keyof MarketSearch, value: string | undefined) =>
    void navigate({ search: (old) => decodeMarketSearch({ ...old, [name]: value }), replace: name === 'query' })
  return (
    <Stack gap="sm">
      <Group gap="sm">
        <TextInput
          type="search"
          aria-label="Search the market"
          placeholder="Search, for example slurm, jupyter or cvmfs"
          leftSection={<IconSearch size={16} />}
          flex="1 1 300px"
          value={search.query ?? ''}
          onChange={(event) => set('query', event.currentTarget.value)}
        />
        <NativeSelect
          aria-label="Kind"
          data={KINDS}
          value={search.kind ?? ''}
          onChange={(event) => set('kind', event.currentTarget.value)}
        />
        <NativeSelect
          aria-label="Sort by"
          data={MARKET_SORTS.map((value) => ({ value, label: SORTS[value] }))}
          value={search.sort ?? 'relevance'}
          onChange={(event) => set('sort', event.currentTarget.value)}
        />
      </Group>
      <Group gap={6} role="group" aria-label="Categories">
        {[undefined, ...Category.enum].map((category) => (
          <Button
            key={category ?? 'all'}
            size="xs"
            radius="xl"
            variant={category === search.category ? 'filled' : 'default'}
            aria-pressed={category === search.category}
            onClick={() => set('category', category)}
          >
            {category === undefined ? 'All' : CATEGORIES[category].label}
          </Button>
        ))}
        {search.tag !== undefined && (
          <Pill
            size="lg"
            withRemoveButton
            removeButtonProps={{ 'aria-label': `Remove tag filter ${search.tag}` }}
            onRemove={() => set('tag', undefined)}
          >
            {search.tag}
          </Pill>
        )}
      </Group>
    </Stack>
  )
}
