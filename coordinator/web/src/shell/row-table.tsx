import { Table } from '@mantine/core'
import { useMediaQuery } from '@mantine/hooks'
import type { ReactNode } from 'react'

/** A table column. */
export interface Column<Row> {
  readonly label: string
  /** Custom header content, such as a sort button. */
  readonly head?: ReactNode
  readonly sort?: 'ascending' | 'descending' | 'none'
  readonly cell: (row: Row) => ReactNode
  /** Omits the label in card layout, for self-explanatory values. @default false */
  readonly isPlain?: boolean
}

/** Media queries below which rows are shown as cards. */
const CARDS_BELOW = { sm: '(max-width: 47.99em)', md: '(max-width: 61.99em)' } as const

interface RowTableProps<Row> {
  /** Accessible name of the table. */
  readonly label: string
  readonly columns: readonly Column<Row>[]
  readonly rows: readonly Row[]
  readonly keyOf: (row: Row) => string
  /** Breakpoint below which each row is a card. @default sm */
  readonly cardsBelow?: keyof typeof CARDS_BELOW
  /** @default sm */
  readonly spacing?: 'xs' | 'sm'
}

/**
 * Table that turns into cards on small screens. Only the styles change, so an open dialog in a row survives a resize.
 * ARIA roles are explicit because browsers drop them when a table has a different `display` value.
 */
export function RowTable<Row>(props: RowTableProps<Row>) {
  const { label, columns, rows, keyOf, cardsBelow = 'sm', spacing = 'sm' } = props
  const areCards = useMediaQuery(CARDS_BELOW[cardsBelow], false, { getInitialValueInEffect: false })
  return (
    <Table
      role="table"
      aria-label={label}
      verticalSpacing={spacing}
      highlightOnHover
      data-cards={areCards || undefined}
    >
      <Table.Thead role="rowgroup">
        <Table.Tr role="row">
          {columns.map(({ label: name, head, sort }) => (
            <Table.Th key={name} role="columnheader" scope="col" aria-sort={sort}>
              {head ?? name}
            </Table.Th>
          ))}
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody role="rowgroup">
        {rows.map((row) => (
          <Table.Tr key={keyOf(row)} role="row">
            {columns.map(({ label: name, cell, isPlain = false }) => (
              <Table.Td key={name} role="cell" data-label={isPlain ? undefined : name}>
                {cell(row)}
              </Table.Td>
            ))}
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  )
}
