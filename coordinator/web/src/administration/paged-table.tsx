import { Button, Group, Text } from '@mantine/core'
import type { Page } from '@muster/protocol/wire/common.ts'
import type { InfiniteData, UseInfiniteQueryResult } from '@tanstack/react-query'
import { Loading } from '../shell/loading.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { type Column, RowTable } from '../shell/row-table.tsx'

interface PagedTableProps<Row extends { readonly id: string }> {
  readonly label: string
  readonly pages: UseInfiniteQueryResult<InfiniteData<Page<Row>>>
  readonly columns: readonly Column<Row>[]
  /** Message shown when there are no rows. */
  readonly none: string
}

/** Table with a "Show more" button that loads the next page. */
export function PagedTable<Row extends { readonly id: string }>(props: PagedTableProps<Row>) {
  const { label, pages, columns, none } = props
  if (pages.data === undefined) {
    return pages.isError ? <ProblemAlert error={pages.error} onRetry={() => void pages.refetch()} /> : <Loading />
  }
  const rows = pages.data.pages.flatMap(({ items }) => items)
  if (rows.length === 0) return <Text c="dimmed">{none}</Text>
  return (
    <>
      <RowTable label={label} columns={columns} rows={rows} keyOf={({ id }) => id} cardsBelow="md" />
      {pages.hasNextPage && (
        <Group justify="center">
          <Button variant="default" loading={pages.isFetchingNextPage} onClick={() => void pages.fetchNextPage()}>
            Show more
          </Button>
        </Group>
      )}
    </>
  )
}
