import { rm } from 'node:fs/promises'
import { basename, dirname, extname, relative } from 'node:path'
import { quoteForDisplay } from '@muster/contexts/bootstrap/shell-quote.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { JobsDeps } from '../deps.ts'
import {
  type MergedResults,
  type MergeInput,
  mergeResults,
  type Quarantine,
  quarantineResults,
} from './merge-results.ts'
import { explainDeceptiveName, isPlainData, openResultPolicy } from './result-policy.ts'

/** What became of a job's results. */
export interface Results extends MergedResults {
  readonly quarantine?: Quarantine | undefined
}

/** Only new files with plain data go unnamed, beyond this many. */
const MAX_NAMED = 8

/**
 * Moves downloaded results into the user's folder, except those that need a review, and reports what has changed.
 *
 * @param isAttended - whether the user is known to be at the terminal, and can accept the others at once
 */
export async function acceptResults(deps: JobsDeps, input: MergeInput, isAttended = false): Promise<Results> {
  const { terminal, environment, signal } = deps
  const quarantine = await quarantineResults(input, await openResultPolicy(deps, input))
  const merged = await mergeAndReport(deps, input)
  if (quarantine === undefined) return merged
  const [from, to] = [quarantine.folder, input.folder].map((path) =>
    quoteForDisplay(relative(environment.workingFolder, path) || '.'),
  )
  terminal.warn(
    printable(
      `These results could configure or run something on this computer, so they are in ${from}: ${abbreviate(quarantine.paths).join(', ')}`,
    ),
  )
  for (const [reason, [path]] of Map.groupBy(quarantine.paths, (path) => explainDeceptiveName(basename(path))))
    if (reason !== undefined) terminal.note(printable(`  ${path} is there because ${reason}.`))
  const prompt = 'If these are your own changes, move them into your folder?'
  if (!isAttended || !(await terminal.confirm(prompt, signal).catch(() => false))) {
    terminal.note(
      printable(`The next job gets them anyway. To have them here, review them, and run: cp -Ri ${from}/. ${to}`),
    )
    return { ...merged, quarantine }
  }
  const accepted = await mergeAndReport(deps, { ...input, download: quarantine.folder })
  await rm(quarantine.folder, { recursive: true })
  return {
    fetched: [...merged.fetched, ...accepted.fetched],
    replaced: [...merged.replaced, ...accepted.replaced],
    conflicts: [...merged.conflicts, ...accepted.conflicts],
  }
}

async function mergeAndReport({ terminal, environment }: JobsDeps, input: MergeInput): Promise<MergedResults> {
  const merged = await mergeResults(input)
  const { fetched, replaced, conflicts } = merged
  const others = fetched.filter((path) => !isPlainData(path))
  const data = abbreviate(fetched.filter(isPlainData))
  const names = [...abbreviate(others), ...data.slice(0, MAX_NAMED), ...(data.length > MAX_NAMED ? ['…'] : [])].join(
    ', ',
  )
  const where = input.folder === environment.workingFolder ? '' : ` into ${input.folder}`
  const summary = printable(`Fetched ${formatCount(fetched.length, 'file')}${where}: ${names}`)
  // Unlike a note, a report is also printed with --quiet.
  if (others.length > 0) terminal.report(summary, { fetched })
  else if (fetched.length > 0) terminal.note(summary)
  if (replaced.length > 0) {
    terminal.report(printable(`Replaced: ${abbreviate(replaced).join(', ')}`), { replaced, backup: input.backup })
    terminal.note(`  The earlier versions are in ${quoteForDisplay(input.backup)}`)
  }
  for (const { path, savedAs } of conflicts.slice(0, MAX_NAMED))
    terminal.warn(printable(`Kept your ${path}, which differs from the job's. The job's version is ${savedAs}`))
  const more = abbreviate(conflicts.slice(MAX_NAMED).map(({ savedAs }) => savedAs))
  if (more.length > 0) terminal.warn(printable(`Kept more of your files. The job's versions are ${more.join(', ')}`))
  return merged
}

/** Replaces each series of like files, as a sweep writes them, by a pattern. A file that stands out keeps its name. */
function abbreviate(paths: readonly string[]): readonly string[] {
  const patterns: readonly ((path: string) => string)[] = [
    (path) => path.replace(/^(job-\d+)\/[^/]+\//, '$1/*/'),
    (path) => path.replaceAll(/(?<!^job-\d*)\d+/g, '*'),
    // Tools look for their settings at the top of a project.
    (path) => (dirname(path) === '.' || extname(path) === '' ? path : `${dirname(path)}/*${extname(path)}`),
  ]
  const series: string[] = []
  let single = paths
  for (const patternOf of patterns) {
    const long = new Map([...Map.groupBy(single, patternOf)].filter(([, members]) => members.length > MAX_NAMED))
    for (const [pattern, members] of long) series.push(`${pattern} (${members.length} files)`)
    single = single.filter((path) => !long.has(patternOf(path)))
  }
  return [...series, ...single]
}
