import { yieldToEventLoop } from '@muster/runtime/async/yield-to-event-loop.ts'
import type { PageRequest } from './query.ts'

const PAGE_SIZE = 200

/** Iterates over a whole list. Other requests run between its pages, because SQLite's queries block the event loop. */
export async function* eachRow<Row extends { readonly id: string }>(
  read: (page: PageRequest) => Promise<readonly Row[]>,
): AsyncGenerator<Row> {
  let after: string | undefined
  do {
    const rows = await read({ limit: PAGE_SIZE, ...(after === undefined ? {} : { after }) })
    yield* rows
    after = rows[PAGE_SIZE - 1]?.id
    await yieldToEventLoop()
  } while (after !== undefined)
}
