import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { searchTerms, termsOf } from '@muster/coordinator/market/search-terms.ts'
import { openStore, type Store, type StoreLocation } from '@muster/coordinator/store/store.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { startPostgres } from '../../postgres/postgres-server.ts'
import { findPostgresPrograms } from '../../postgres/program-folders.ts'
import type { Benchmark, BenchRow, BenchTarget } from '../report.ts'
import { quantile } from '../statistics.ts'

const ENTRIES = 10_000
/** Entries per transaction. */
const BATCH = 500
/** Real terms from this field, most frequent first. The vocabulary continues with generated ones. */
const KNOWN =
  'the for with and of desktop worker batch atlas cms lhcb alice software cluster head condor slurm jupyter cvmfs squid'
const VOCABULARY = [
  ...KNOWN.split(' '),
  ...Array.from({ length: 5000 }, (_, index) => `${index.toString(36)}w${index}`),
]
/** Covers common and rare terms, whole terms and prefixes, and single and multiple terms. */
const QUERIES = [
  'atlas',
  'condor wo',
  'atlas jup w1',
  'w',
  'wo',
  'de',
  'the',
  'software desktop for',
  '9w33',
  'squid batch worker atlas',
]
const MOST_MS = { SQLite: 50, PostgreSQL: 100 }

/** Measures search latency in a large market on each store, and checks that both return the same results. */
export const search: Benchmark = {
  name: 'search',
  title: `Searching ${ENTRIES} market entries`,
  missing: () => undefined,
  async run({ runs, report }) {
    const folder = await mkdtemp(join(tmpdir(), 'muster-search-'))
    const programs = findPostgresPrograms()
    const server = programs === undefined ? undefined : await startPostgres(programs)
    try {
      const sqlite = await measure('SQLite', { kind: 'sqlite', folder }, runs, report)
      const socket = encodeURIComponent(server?.socketFolder ?? '')
      const url = `postgres://postgres@/postgres?host=${socket}`
      const postgres =
        server === undefined ? undefined : await measure('PostgreSQL', { kind: 'postgres', url }, runs, report)
      const measured = [sqlite, ...(postgres === undefined ? [] : [postgres])]
      const differing = QUERIES.filter(
        (query) => postgres !== undefined && sqlite.found.get(query) !== postgres.found.get(query),
      )
      const isSame = {
        goal: 'the same entries in the same order',
        measured: differing.length,
        isMet: differing.length === 0,
      }
      return {
        name: search.name,
        title: search.title,
        rows: measured.flatMap(({ rows }) => rows),
        targets: [...measured.map(({ target }) => target), ...(postgres === undefined ? [] : [isSame])],
        notes: [`${runs * 5} searches of each kind, without HTTP`],
      }
    } finally {
      await server?.stop()
      await rm(folder, { recursive: true, force: true })
    }
  },
}

interface Measured {
  readonly rows: readonly BenchRow[]
  readonly target: BenchTarget
  /** The IDs that each query returns. */
  readonly found: ReadonlyMap<string, string>
}

async function measure(
  kind: keyof typeof MOST_MS,
  location: StoreLocation,
  runs: number,
  report: (line: string) => void,
): Promise<Measured> {
  report(`search: filling ${kind}`)
  const store = await openStore(location)
  try {
    await store.migrate()
    await fill(store)
    report(`search: searching ${kind}`)
    const found = new Map<string, string>()
    const times = new Map<string, number[]>(QUERIES.map((query) => [query, []]))
    for (let run = 0; run < runs * 5; run += 1) {
      for (const [query, taken] of times) {
        const startedAt = performance.now()
        const matches = await store.read.marketTerms.search(searchTerms(query, undefined), { limit: 51 })
        await store.read.market.byIds(matches.map(({ id }) => id))
        taken.push(performance.now() - startedAt)
        found.set(query, matches.map(({ id }) => id).join())
      }
    }
    const rows = [...times].map(([query, taken]) => ({
      what: `${kind}: ${query}`,
      numbers: { 'median, ms': quantile(taken, 0.5), 'p95, ms': quantile(taken, 0.95) },
    }))
    const p95 = quantile([...times.values()].flat(), 0.95)
    const most = MOST_MS[kind]
    return { rows, found, target: { goal: `${kind}: p95 at most ${most} ms`, measured: p95, isMet: p95 <= most } }
  } finally {
    await store.close()
  }
}

/** Fills a store with a deterministic set of entries. */
async function fill(store: Store): Promise<void> {
  const random = createSeededRandom(7)
  // Term frequencies follow Zipf's law, as in natural language.
  const term = () => VOCABULARY[Math.floor(VOCABULARY.length ** random.fraction()) - 1] ?? 'the'
  const text = (count: number) => Array.from({ length: count }, term)
  const accountId = 'acc_search'
  await store.write((tx) => tx.accounts.insert({ id: accountId, login: 'search', createdAt: 0 }))
  for (let first = 0; first < ENTRIES; first += BATCH) {
    await store.write(async (tx) => {
      for (let index = first; index < first + BATCH; index += 1) {
        const id = `ctx_${String(index).padStart(6, '0')}`
        const name = `${text(2).join(' ')} ${index}`
        const latest = { version: 1, format: 'plain', note: '', digest: '', sizeBytes: 0, createdAt: 0 } as const
        const times = { createdAt: 0, updatedAt: 0 }
        await tx.contexts.insert({ id, ownerId: accountId, name, description: '', latest, revision: 1, ...times })
        const texts = { name, title: name, summary: text(20).join(' '), tags: [...new Set(text(4))] }
        await tx.market.publish(
          {
            id,
            ownerId: accountId,
            ...texts,
            category: 'other',
            icon: 'package',
            license: 'MIT',
            description: '',
            sizeBytes: 0,
          },
          1,
          index,
        )
        await tx.marketTerms.set(id, termsOf({ owner: 'search', ...texts }))
      }
    })
  }
}
