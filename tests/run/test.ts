import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  statfsSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { SHIPPED_PROGRAMS } from '@muster/packaging/shipped-program.ts'
import { canBuildTrees, canUseConda } from '../capabilities.ts'
import { hasPublicContexts } from '../public-contexts/public-context.ts'
import { debianTree } from '../trees/debian-tree.ts'
import { RECIPES } from '../trees/recipe.ts'
import {
  APPLIANCE_PROGRAMS,
  EVERYDAY_PROGRAMS,
  installMissingPrograms,
  NEEDED_PROGRAMS,
  type NeededProgram,
  VM_PROGRAMS,
} from './programs.ts'
import { formatCounts, type Result, readResults } from './results.ts'

/**
 * `test.ts TIER [VITEST ARGUMENTS…]`, behind `npm run test:unit`, `npm test` and `npm run test:system`. Installs what
 * the tier needs, runs vitest, lists what failed or was skipped, and ends with one summary line.
 *
 * Nothing is retried: a flaky test is a bug. With CI=true a skipped test is a failure too, unless it needs something
 * optional: contexts by other authors, or programs from conda-forge.
 */
const root = join(import.meta.dirname, '../..')
const isCi = process.env['CI'] === 'true'
/** A run of this many system tests needs most of the Debian trees. */
const MANY_FILES = 100
const NEEDED_BYTES = 8 * 1024 ** 3
/** Temporary files are kept in memory if possible, because much of the tested code waits for fsync. */
const TEMPORARY = hasCapacity('/dev/shm') ? '/dev/shm' : realpathSync(tmpdir())
const isLinux = process.platform === 'linux'
/** The packages whose unit tests need nothing of Linux. */
const PORTABLE = ['protocol', 'contexts', 'clusters', 'coordinator', 'coordinator/web', 'gateway', 'cli']

async function main(): Promise<number> {
  const [tier = '', ...args] = isLinux ? process.argv.slice(2) : portableRun(process.argv.slice(3))
  const folder = mkdtempSync(join(TEMPORARY, 'muster-test-run-'))
  // Some tests start programs as other users.
  chmodSync(folder, 0o755)
  const { missing, results, status } = await prepareAndRun(tier, args, folder).finally(() =>
    rmSync(folder, { recursive: true }),
  )
  const skipped = results.filter((result) => result.skipped > 0 && result.failed.length === 0)
  for (const result of skipped) console.log(`skipped: ${result.skipped} in ${result.name}`)
  for (const advice of adviseOnSkipped(skipped, missing)) console.log(`  ${advice}`)
  const failures = results.flatMap(({ name, failed }) => failed.map((test) => `${name}: ${test.split('\n')[0]}`))
  for (const failure of failures) console.log(`failed: ${failure}`)
  if (status !== 0 && failures.length === 0)
    console.log('failed: the run was interrupted, or had an error outside a test')
  if (!isLinux)
    console.log(
      `not run, because they need Linux: the integration tests, and unit tests outside ${PORTABLE.join(', ')}`,
    )
  console.log(formatCounts(results))
  if (!results.some(({ passed }) => passed > 0) || failures.length > 0 || status !== 0) return 1
  return isCi && !skipped.every((result) => needsPublicContexts(result) || needsConda(result)) ? 1 : 0
}

/** Narrows a run to the tests that work on other systems. @returns its tier and its arguments */
function portableRun(args: readonly string[]): readonly string[] {
  const own = args.filter((arg, index) => arg !== '--project' && args[index - 1] !== '--project')
  return ['unit', '--project', 'unit*', ...own, ...(hasFilter(own) ? [] : PORTABLE.map((name) => `${name}/test/`))]
}

interface Run {
  readonly results: readonly Result[]
  readonly status: number
}

async function prepareAndRun(tier: string, args: readonly string[], folder: string): Promise<Run & Prepared> {
  const over = new AbortController()
  try {
    const prepared = await prepare(tier, args, join(folder, 'programs'), over.signal)
    return { ...prepared, ...(await runVitest(args, folder, prepared.built)) }
  } finally {
    over.abort()
  }
}

interface Prepared {
  /** System programs that could not be installed. */
  readonly missing: readonly NeededProgram[]
  /** The environment variable that points to the built programs, if they were built. */
  readonly built: NodeJS.ProcessEnv
}

/** Installs missing programs and builds the executables in parallel. Filtered integration runs skip the build. */
async function prepare(tier: string, args: readonly string[], programs: string, over: AbortSignal): Promise<Prepared> {
  if (tier === 'unit') return { missing: [], built: {} }
  const path = process.env['PATH'] ?? ''
  const isSystem = tier === 'system'
  const bootsGuests = args.some((arg) => /^tests\/(real-kernel|hypervisors|own-computer|appliance)\//.test(arg))
  const buildsAppliance = args.some((arg) => /^tests\/(appliance\/|packaging\/install)/.test(arg))
  const extra = [...(bootsGuests ? VM_PROGRAMS : []), ...(buildsAppliance ? APPLIANCE_PROGRAMS : [])]
  const needed = isSystem ? [...NEEDED_PROGRAMS, ...extra] : EVERYDAY_PROGRAMS
  const installing = installMissingPrograms(path, (line) => console.log(line), needed)
  // System tests always use the built programs, so that one behaves the same alone as in a full run.
  if (hasFilter(args) && !isSystem) return { missing: await installing, built: {} }
  const building = buildPrograms(programs)
  // Let the installation finish even if the build fails.
  building.catch(() => undefined)
  const missing = await installing
  if (isSystem && args.length > MANY_FILES && canBuildTrees()) void buildTreesAhead(over)
  await building
  return { missing, built: { MUSTER_PROGRAMS: programs } }
}

async function runVitest(args: readonly string[], folder: string, built: NodeJS.ProcessEnv): Promise<Run> {
  const report = process.env['MUSTER_TEST_RESULTS'] ?? join(folder, 'results.jsonl')
  const earlier = readResults(report).length
  const vitest = [process.execPath, join(root, 'node_modules/vitest/vitest.mjs')]
  const reporters = [`--reporter=${join(import.meta.dirname, 'reporter.ts')}`, '--reporter=minimal']
  const run = [...vitest, 'run', '--root', root, ...reporters, ...args]
  // This compile cache is for vitest itself. Programs that tests start get theirs from the configuration.
  const env = {
    ...{ ...process.env, NO_COLOR: isCi ? '1' : undefined },
    ...{ NODE_COMPILE_CACHE: join(root, '.cache/node'), TMPDIR: TEMPORARY, MUSTER_TEST_RESULTS: report },
  }
  // No signals are forwarded, because the run terminates when this process exits.
  const [program = '', ...command] = isLinux ? ['setpriv', '--pdeathsig', 'TERM', '--', ...run] : run
  const child = spawn(program, command, {
    ...{ cwd: root, stdio: 'inherit', env: { ...env, ...built } },
  })
  const [status] = (await once(child, 'exit')) as [number | null]
  return { results: readResults(report).slice(earlier), status: status ?? 1 }
}

/** Whether a folder has enough space for a full run and allows executing programs. */
function hasCapacity(folder: string): boolean {
  const probe = join(folder, `muster-probe-${process.pid}`)
  try {
    const { bavail, bsize } = statfsSync(folder)
    writeFileSync(probe, '#!/bin/sh\n', { mode: 0o700 })
    return bavail * bsize > NEEDED_BYTES && spawnSync(probe).status === 0
  } catch {
    return false
  } finally {
    rmSync(probe, { force: true })
  }
}

/** Whether the arguments select specific files. `--project NAME` is not a filter. */
function hasFilter(args: readonly string[]): boolean {
  return args.some((arg, index) => !arg.startsWith('-') && args[index - 1] !== '--project')
}

/**
 * Builds the executables. A run starts programs hundreds of times, and built ones start in a third of the CPU time.
 * They are also what users run.
 */
async function buildPrograms(folder: string): Promise<void> {
  mkdirSync(folder)
  const link = async (name: (typeof SHIPPED_PROGRAMS)[number]['name']) =>
    symlinkSync((await cachedBuild({ name })).file, join(folder, name))
  await Promise.all(SHIPPED_PROGRAMS.map(({ name }) => link(name)))
}

/**
 * Builds the Debian trees while the first tests run. Most of the time goes into downloads, so a test that waited for
 * them would leave a CPU idle. Build failures are reported by the tests that need the tree.
 *
 * @param over - once aborted, no further builds start
 */
async function buildTreesAhead(over: AbortSignal): Promise<void> {
  for (const recipe of RECIPES.filter(({ conda }) => conda === undefined || canUseConda())) {
    if (!over.aborted) await debianTree(recipe).catch(() => undefined)
  }
}

function needsPublicContexts({ name }: Result): boolean {
  return name.startsWith('tests/public-contexts/') && !hasPublicContexts()
}

function needsConda({ name }: Result): boolean {
  return /^tests\/(ready-contexts\/apptainer|clouds\/drivers\/moto)/.test(name) && !canUseConda()
}

function adviseOnSkipped(skipped: readonly Result[], missing: readonly NeededProgram[]): readonly string[] {
  if (skipped.length === 0) return []
  return [
    process.getuid?.() !== 0 && 'Some tests need root: run them with sudo.',
    skipped.some(needsPublicContexts) && 'For public contexts, put them in ../shared/data/public-contexts.',
    skipped.some(needsConda) && 'For Apptainer and moto, install micromamba (https://mamba.readthedocs.io).',
    ...missing.map(({ debianPackage, neededFor }) => `For ${neededFor}: sudo apt-get install ${debianPackage}`),
  ].filter((advice) => advice !== false)
}

process.exitCode = await main()
