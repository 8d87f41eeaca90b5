import { Badge, Group, Paper, Stack, Text } from '@mantine/core'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { isCluster, type MarketEntry } from '@muster/protocol/wire/contexts/market.ts'
import { Link } from '@tanstack/react-router'
import { AgeText } from '../shell/time/age-text.tsx'
import { NoticeBadge } from './notice-badge.tsx'

/** Card for one listing in the market. */
export function EntryCard({ entry }: { readonly entry: MarketEntry }) {
  return (
    <Paper withBorder p="md" component="li">
      <Stack gap={6}>
        <Group justify="space-between" gap="xs">
          <Link to="/market/$id" params={{ id: entry.id }} className="row-link breakable">
            {referenceOf(entry)}
          </Link>
          <Text size="sm" c="dimmed" component="div">
            {entry.stars > 0 && `${entry.stars === 1 ? '1 star' : `${entry.stars} stars`} · `}
            Version {entry.version}, <AgeText at={entry.publishedAt} />
          </Text>
        </Group>
        <Text size="sm" className="breakable">
          {entry.summary}
        </Text>
        <Group gap={6}>
          {isCluster(entry) && (
            <Badge color="gray" variant="light" tt="none">
              cluster
            </Badge>
          )}
          {entry.isOfficial && <OfficialBadge />}
          <NoticeBadge notice={entry} />
          <TagList tags={entry.tags} />
        </Group>
      </Stack>
    </Paper>
  )
}

/** Badge for a listing endorsed by this coordinator's operators. */
export function OfficialBadge() {
  return (
    <Badge color="green" variant="light" tt="none">
      official
    </Badge>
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
