import type { Compilable, CompiledQuery } from 'kysely'
import type { Db } from '../query.ts'

/** Maximum cached SQL variants per query. Further list lengths are compiled on each call. */
const MAX_TEXTS = 100

/**
 * Caches the SQL of a hot query, because Kysely takes longer to build it than the database takes to run it.
 *
 * @param build - called with placeholders, once for each combination of present arguments and list lengths; it may only
 * pass them to the query builder
 */
export function prepareQuery<Args extends readonly unknown[], Row>(
  db: Db,
  build: (...args: Args) => Compilable<Row>,
): (...args: Args) => Promise<readonly Row[]> {
  const texts = new Map<string, CompiledQuery<Row>>()

  function textFor(args: Args): CompiledQuery<Row> {
    const shape = args.map(shapeOf).join()
    const known = texts.get(shape)
    if (known !== undefined) return known
    let count = 0
    const standIn = () => new StandIn(count++)
    const standIns = args.map((arg) => (Array.isArray(arg) ? arg.map(standIn) : arg === undefined ? arg : standIn()))
    const text = build(...(standIns as unknown as Args)).compile()
    if (texts.size < MAX_TEXTS) texts.set(shape, text)
    return text
  }

  return async (...args) => {
    const text = textFor(args)
    const values = args.flat().filter((value) => value !== undefined)
    const parameters = text.parameters.map((value) => (value instanceof StandIn ? values[value.index] : value))
    return (await db.executeQuery<Row>({ ...text, parameters })).rows
  }
}

/** A placeholder for the argument value with this index. */
class StandIn {
  readonly index: number
  constructor(index: number) {
    this.index = index
  }
}

function shapeOf(arg: unknown): string {
  if (arg === undefined) return '-'
  return Array.isArray(arg) ? String(arg.length) : '+'
}
