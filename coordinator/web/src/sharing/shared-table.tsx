import { Badge, Stack, Title } from '@mantine/core'
import { useId } from 'react'
import { type Column, RowTable } from '../shell/row-table.tsx'
import { rightWord } from './right-words.ts'
import type { Shareable } from './shared-kind.ts'

interface SharedTableProps<T extends Shareable> {
  /** What the rows are, in the plural. */
  readonly what: string
  readonly columns: readonly Column<T>[]
  readonly rows: readonly T[]
}

/** Whose a thing is, and what one may do with it. */
export const SHARED_COLUMNS: readonly Column<Shareable>[] = [
  { label: 'Owner', cell: ({ owner }) => owner },
  {
    label: 'Permission',
    cell: ({ right = 'read' }) =>
      right === 'own' ? <Badge variant="light">Transfer pending</Badge> : rightWord(right),
  },
]

/** Things of others that the account may see; nothing when there are none. */
export function SharedTable<T extends Shareable>({ what, columns, rows }: SharedTableProps<T>) {
  const id = useId()
  if (rows.length === 0) return null
  return (
    <Stack gap="xs" component="section" aria-labelledby={id}>
      <Title order={2} id={id}>
        Shared with you
      </Title>
      <RowTable label={`${what} shared with you`} columns={columns} rows={rows} keyOf={(row) => row.id} />
    </Stack>
  )
}
