import { Text } from '@mantine/core'
import type { Context } from '@muster/protocol/wire/contexts.ts'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { clustersQuery } from '../api/queries.ts'
import { AgeText } from '../shell/age-text.tsx'
import { type Column, RowTable } from '../shell/row-table.tsx'
import { FormatBadge } from './format-badge.tsx'
import { usedByWords } from './used-by.ts'

const COLUMNS: readonly Column<Context>[] = [
  { label: 'Name', isPlain: true, cell: (context) => <ContextName context={context} /> },
  { label: 'Latest version', isPlain: true, cell: (context) => <LatestVersion context={context} /> },
  { label: 'Used by', cell: (context) => <UsedBy context={context} /> },
  { label: 'Updated', cell: (context) => <AgeText at={context.updatedAt} /> },
]

/** Contexts with their latest versions. */
export function ContextTable({ contexts }: { readonly contexts: readonly Context[] }) {
  return <RowTable label="Contexts" columns={COLUMNS} rows={contexts} keyOf={({ id }) => id} />
}

/** A context's name, which leads to it, and its description. */
export function ContextName({ context }: { readonly context: Context }) {
  return (
    <div>
      <Link to="/contexts/$id" params={{ id: context.id }} className="row-link breakable">
        {context.name}
      </Link>
      {context.description !== '' && (
        <Text size="xs" c="dimmed" lineClamp={1} className="breakable">
          {context.description}
        </Text>
      )}
    </div>
  )
}

function UsedBy({ context }: { readonly context: Context }) {
  const { data: clusters = [] } = useQuery(clustersQuery)
  return <span className="breakable">{usedByWords(context, clusters) || 'nothing yet'}</span>
}

/** Number of the latest version, and whether it is sealed. */
export function LatestVersion({ context }: { readonly context: Context }) {
  return (
    <Text size="sm" component="div">
      Version {context.latest.version} <FormatBadge format={context.latest.format} />
    </Text>
  )
}
