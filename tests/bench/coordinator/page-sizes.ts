import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { PROJECT_ROOT } from '../../program.ts'
import type { Benchmark } from '../report.ts'

const FOLDER = join(PROJECT_ROOT, 'coordinator/web/dist/assets')
const MARKET = ['market-page', 'entry-page', 'named-entry-page']
const MOST_KB = 60

/** Measures the size of the files that only the market pages load. */
export const pageSizes: Benchmark = {
  name: 'page-sizes',
  title: 'Size of the market pages',
  missing: () => (existsSync(FOLDER) ? undefined : 'the pages are not built: npm run build'),
  run: async () => {
    const files = readdirSync(FOLDER).filter((file) => file.endsWith('.js'))
    const [market, others] = [[], []] as [string[], string[]]
    for (const file of files.filter((one) => /^(index|.*-page)-[\w-]{8}\.js$/.test(one))) {
      ;(MARKET.includes(file.slice(0, -12)) ? market : others).push(file)
    }
    const known = withImports(others)
    const added = [...withImports(market)].filter((file) => !known.has(file))
    const rows = added.map((what) => ({ what, numbers: { 'gz, kB': kilobytes(what) } }))
    const sum = rows.reduce((total, { numbers }) => total + numbers['gz, kB'], 0)
    return {
      name: pageSizes.name,
      title: pageSizes.title,
      rows: rows.toSorted((one, other) => other.numbers['gz, kB'] - one.numbers['gz, kB']),
      targets: [{ goal: `at most ${MOST_KB} kB more`, measured: sum, isMet: sum <= MOST_KB }],
      notes: ['only files that no other page needs'],
    }
  },
}

/** The compressed size of the scripts and styles that the dashboard needs. */
export function firstPageKilobytes(): number {
  const files = readdirSync(FOLDER)
  const scripts = [...withImports(files.filter((file) => /^(index|dashboard-page)-[\w-]{8}\.js$/.test(file)))]
  // A style sheet has the name of its script, with another hash.
  const chunks = new Set(scripts.map((file) => file.replace(/-[\w-]{8}\.js$/, '')))
  const styles = files.filter((file) => chunks.has(file.replace(/-[\w-]{8}\.css$/, '')))
  return [...scripts, ...styles].reduce((sum, file) => sum + kilobytes(file), 0)
}

/** Returns the files and all their static imports. */
function withImports(files: readonly string[]): ReadonlySet<string> {
  const found = new Set(files)
  // The set grows during iteration.
  for (const file of found) {
    const code = readFileSync(join(FOLDER, file), 'utf8')
    for (const [, imported = ''] of code.matchAll(/(?:from|import)"\.\/([\w.-]+\.js)"/g)) found.add(imported)
  }
  return found
}

function kilobytes(file: string): number {
  return gzipSync(readFileSync(join(FOLDER, file)), { level: 9 }).length / 1000
}
