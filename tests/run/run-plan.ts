import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import type { Result } from './results.ts'

/** The packages whose unit tests need nothing of Linux. */
export const PORTABLE_PACKAGES = [
  'protocol',
  'contexts',
  'clusters',
  'coordinator',
  'coordinator/web',
  'gateway',
  'cli',
]

/** The filter of tags that leaves out the slow tests. */
export const WITHOUT_SLOW = '!slow'

const SKIPPED_IN = '--skipped-in='
const FLAGS = ['--install', '--prepare', '--slow', '--strict']
const COMMANDS: Readonly<Record<string, string>> = { unit: 'npm run test:unit', system: 'npm run test:system' }

/** What a run of `test.ts` does. */
export interface RunPlan {
  /** The arguments for vitest. */
  readonly args: readonly string[]
  /** The command that repeats this run. Options can be appended to it. */
  readonly command: string
  readonly isSystem: boolean
  readonly installs: boolean
  /** Whether it only builds and installs what the tests need. */
  readonly isPreparation: boolean
  /** Whether an avoidable skip fails the run. */
  readonly isStrict: boolean
  /** Whether tests start built executables instead of the sources. That does not pay off for a few files. */
  readonly buildsPrograms: boolean
}

interface Host {
  readonly isCi: boolean
  readonly isLinux: boolean
  readResults(file: string): readonly Result[]
}

/** Interprets the command line of `test.ts`. */
export function planRun([tier = '', ...argv]: readonly string[], host: Host): RunPlan {
  const isSystem = tier === 'system'
  const given = argv.filter((arg) => !FLAGS.includes(arg) && !arg.startsWith(SKIPPED_IN))
  const own = given.filter((arg, index) => arg !== '--project' && given[index - 1] !== '--project')
  const hasFilter = own.some((arg) => !arg.startsWith('-'))
  const portable = hasFilter ? [] : PORTABLE_PACKAGES.map((name) => `${name}/test/`)
  const args = host.isLinux ? [...given] : ['--project', 'unit*', ...own, ...portable]

  const earlier = argv.find((arg) => arg.startsWith(SKIPPED_IN))?.slice(SKIPPED_IN.length)
  if (earlier !== undefined) {
    const incomplete = host.readResults(earlier).filter(({ skips = [] }) => skips.length > 0)
    // Only a tag leaves a test out, so the others in those files have run.
    args.push('--tagsFilter=*', ...new Set(incomplete.map(({ name }) => name)))
  } else if (!isSystem && !hasFilter && !argv.includes('--slow')) {
    args.push(`--tagsFilter=${WITHOUT_SLOW}`)
  }

  const repeated = [...argv.filter((arg) => arg === '--slow'), ...own].map(quoteForDisplay)
  return {
    args,
    // The runner of the system tests has replaced the names that were typed by a long list of files.
    command: [COMMANDS[tier] ?? 'npm test', '--', ...(isSystem ? ['NAME…'] : repeated)].join(' '),
    isSystem,
    installs: argv.includes('--install'),
    isPreparation: argv.includes('--prepare'),
    isStrict: argv.includes('--strict') || (isSystem && host.isCi),
    // System tests always use the built programs, so that one behaves the same alone as in a full run.
    buildsPrograms: isSystem || (tier === 'integration' && host.isLinux && !hasFilter),
  }
}
