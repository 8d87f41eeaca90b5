import { Button, Group, Stack, Text, Title } from '@mantine/core'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ModeratedEntry } from '@muster/protocol/wire/contexts/market.ts'
import { useInfiniteQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api } from '../api/api.ts'
import { useChange } from '../api/use-change.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import type { Column } from '../shell/row-table.tsx'
import { moderatedPages } from './administration-queries.ts'
import { PagedTable } from './paged-table.tsx'

const COLUMNS: readonly Column<ModeratedEntry>[] = [
  { label: 'Listing', isPlain: true, cell: (entry) => <Entry entry={entry} /> },
  { label: 'Reports', cell: ({ reports }) => <Reports reports={reports} /> },
  { label: 'Actions', cell: (entry) => <Decision entry={entry} /> },
]

/** Lists reported or hidden market listings for moderation. */
export function MarketSection() {
  const entries = useInfiniteQuery(moderatedPages)
  return (
    <Stack component="section" aria-labelledby="reported-entries">
      <Title order={2} id="reported-entries">
        Reported listings
      </Title>
      <PagedTable label="Reported listings" pages={entries} columns={COLUMNS} none="No reported or hidden listings." />
    </Stack>
  )
}

function Entry({ entry }: { readonly entry: ModeratedEntry }) {
  const name = referenceOf(entry)
  if (entry.isHidden) return <span className="breakable">{name} (hidden)</span>
  return (
    <Link to="/market/$id" params={{ id: entry.id }} className="row-link breakable">
      {name}
    </Link>
  )
}

function Reports({ reports }: Pick<ModeratedEntry, 'reports'>) {
  return reports.map(({ login, reason }) => (
    <Text key={login} size="sm" className="breakable">
      {login}: {reason}
    </Text>
  ))
}

function Decision({ entry: { id, isHidden, reports } }: { readonly entry: ModeratedEntry }) {
  const decide = useChange(['administration', 'market'], (willBeHidden: boolean) =>
    api.administration.moderate(id, { isHidden: willBeHidden }),
  )
  return (
    <Stack gap="xs">
      {decide.error !== null && <ProblemAlert error={decide.error} />}
      <Group gap="xs">
        {!isHidden && (
          <Button size="xs" variant="default" disabled={decide.isPending} onClick={() => decide.mutate(true)}>
            Hide
          </Button>
        )}
        {(isHidden || reports.length > 0) && (
          <Button size="xs" variant="default" disabled={decide.isPending} onClick={() => decide.mutate(false)}>
            {isHidden ? 'Unhide' : 'Dismiss reports'}
          </Button>
        )}
      </Group>
    </Stack>
  )
}
