import { Badge, Group, Paper, Stack, Text } from '@mantine/core'
import { formatCount } from '@muster/protocol/format/count.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { isCluster, type MarketEntry } from '@muster/protocol/wire/contexts/market.ts'
import { Link } from '@tanstack/react-router'
import { AgeText } from '../shell/time/age-text.tsx'
import { CATEGORIES, ListingIcon } from './appearance.tsx'

/** Card for one listing in the market. */
export function EntryCard({ entry }: { readonly entry: MarketEntry }) {
  return (
    <Paper withBorder p="md" component="li" pos="relative" miw={0}>
      <Stack gap="sm" h="100%">
        <Group gap="sm" wrap="nowrap">
          <ListingIcon icon={entry.icon} category={entry.category} />
          <Link to="/market/$id" params={{ id: entry.id }} className="row-link card-link breakable">
            {entry.title}
            <Text span display="block" size="xs" fw={400} c="dimmed">
              {referenceOf(entry)}
            </Text>
          </Link>
        </Group>
        <Text size="sm" className="breakable" flex={1}>
          {entry.summary}
        </Text>
        <Group gap={6}>
          <EntryBadges entry={entry} />
        </Group>
        <Text size="xs" c="dimmed" component="div">
          {entry.stars > 0 && `${formatCount(entry.stars, 'star')} · `}
          Version {entry.version}, <AgeText at={entry.publishedAt} />
        </Text>
      </Stack>
    </Paper>
  )
}

/** Shows a listing's kind and category, and whether this coordinator's operators endorse it. */
export function EntryBadges({ entry }: { readonly entry: MarketEntry }) {
  return (
    <>
      <Badge variant="default" tt="none">
        {isCluster(entry) ? 'Cluster' : 'Context'}
      </Badge>
      {entry.category !== 'other' && (
        <Badge color="gray" variant="light" tt="none">
          {CATEGORIES[entry.category].label}
        </Badge>
      )}
      {entry.isOfficial && (
        <Badge color="green" variant="light" tt="none">
          official
        </Badge>
      )}
    </>
  )
}

/** Shows a listing's tags. Each links to the market filtered by that tag. */
export function TagList({ tags }: { readonly tags: readonly string[] }) {
  if (tags.length === 0) return null
  return (
    <Group gap={6}>
      {tags.map((tag) => (
        <Badge
          key={tag}
          variant="light"
          tt="none"
          renderRoot={(props) => <Link to="/market" search={{ tag }} {...props} />}
          style={{ cursor: 'pointer' }}
        >
          {tag}
        </Badge>
      ))}
    </Group>
  )
}
