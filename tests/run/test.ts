import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { SHIPPED_PROGRAMS } from '@muster/packaging/shipped-program.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Need } from '../needs/catalog.ts'
import { installNeeds, mayInstall } from '../needs/install.ts'
import { isAvailable } from '../needs/missing.ts'
import { hasRoot } from '../needs/probes.ts'
import { formatSkips, isAvoidable } from '../needs/skips.ts'
import { debianTree } from '../trees/debian-tree.ts'
import { RECIPES } from '../trees/recipe.ts'
import { createEnvironment, findTemporaryFolder } from './environment.ts'
import { formatCounts, type Result, readResults } from './results.ts'
import { PORTABLE_PACKAGES, planRun } from './run-plan.ts'

/**
 * `test.ts TIER [OPTIONS] [VITEST ARGUMENTS…]`, behind `npm run test:unit`, `npm test` and `npm run test:system`. Runs
 * vitest, lists what failed or was skipped, and ends with one summary line. CONTRIBUTING.md explains the options.
 *
 * Nothing is retried: a flaky test is a bug.
 */
const root = join(import.meta.dirname, '../..')
const isCi = process.env['CI'] === 'true'
const isLinux = process.platform === 'linux'
/** A run of this many system tests needs most of the Debian trees. */
const MANY_FILES = 100
/** The cache may evict an executable that nobody has requested for an hour. */
const RENEWAL_MS = 10 * 60_000
const plan = planRun(process.argv.slice(2), { isCi, isLinux, readResults })

async function main(): Promise<number> {
  if (plan.installs) process.env['MUSTER_INSTALL'] = '1'
  process.umask(0o022)
  const { results, status } = await prepareAndRun()
  if (plan.isPreparation) return status
  const skips = results.flatMap((result) => result.skips ?? [])
  for (const line of formatSkips(skips, plan.command, hasRoot())) console.log(line)
  const failures = results.flatMap(({ name, failed }) => failed.map((test) => `${name}: ${test.split('\n')[0]}`))
  if (status !== 0 && failures.length === 0) failures.push('the run was interrupted, or had an error outside a test')
  if (plan.isStrict && skips.some(isAvoidable)) failures.push('a strict run may not skip those tests')
  if (failures.length === 0 && !results.some(({ passed }) => passed > 0)) failures.push('no test ran')
  for (const failure of failures) console.log(`failed: ${failure}`)
  if (!isLinux)
    console.log(
      `Not run, because they need Linux: the integration tests, and unit tests outside ${PORTABLE_PACKAGES.join(', ')}`,
    )
  console.log(formatCounts(results))
  return failures.length > 0 ? 1 : 0
}

interface Run {
  readonly results: readonly Result[]
  readonly status: number
}

async function prepareAndRun(): Promise<Run> {
  const temporary = findTemporaryFolder(plan.isSystem)
  const folder = mkdtempSync(join(temporary, 'muster-'))
  // Some tests start programs as other users.
  chmodSync(folder, 0o1777)
  const env = plan.isSystem ? { ...process.env, TMPDIR: temporary } : createEnvironment(folder)
  const over = new AbortController()
  try {
    const built = plan.buildsPrograms ? { MUSTER_PROGRAMS: await buildPrograms(join(folder, 'programs')) } : {}
    if (plan.buildsPrograms) void keepProgramsCached(over.signal)
    const isInstalling = mayInstall() && process.env['MUSTER_TESTS_PREPARED'] !== '1'
    const declared = isInstalling ? await collectUnmetNeeds(join(folder, 'needs.jsonl'), { ...env, ...built }) : []
    await installNeeds(plan.isSystem ? ['system-tools', ...declared] : declared, console.log)
    if (plan.isPreparation) return { results: [], status: 0 }
    if (plan.isSystem && plan.args.length > MANY_FILES && isAvailable('trees')) void buildTreesAhead(over.signal)
    const report = resolve(process.env['MUSTER_TEST_RESULTS'] ?? join(folder, 'results.jsonl'))
    return await runVitest(plan.args, report, { ...env, ...built }, 'inherit')
  } finally {
    over.abort()
    rmSync(folder, { recursive: true, maxRetries: 3 })
  }
}

/** Loads the selected files without running a test, and returns what their tests lack. */
async function collectUnmetNeeds(report: string, env: NodeJS.ProcessEnv): Promise<readonly Need[]> {
  console.log('Checking what the tests need …')
  const { results } = await runVitest([...plan.args, '--tagsFilter=slow && !slow'], report, env, 'ignore')
  return results.flatMap(({ skips = [] }) => skips.flatMap(({ missing, isSlow }) => (isSlow ? [] : missing)))
}

/** @param report - the file to which the results are appended */
async function runVitest(
  args: readonly string[],
  report: string,
  env: NodeJS.ProcessEnv,
  stdio: 'inherit' | 'ignore',
): Promise<Run> {
  const earlier = readResults(report).length
  const vitest = [process.execPath, join(root, 'node_modules/vitest/vitest.mjs')]
  const reporters = [`--reporter=${join(import.meta.dirname, 'reporter.ts')}`, '--reporter=minimal']
  const run = [...vitest, 'run', '--root', root, ...reporters, ...args]
  // No signals are forwarded, because the run terminates when this process exits.
  const [program = '', ...command] = isLinux ? ['setpriv', '--pdeathsig', 'TERM', '--', ...run] : run
  const child = spawn(program, command, {
    cwd: root,
    stdio,
    env: {
      ...env,
      ...(isCi && { NO_COLOR: '1' }),
      // This compile cache is for vitest itself. Programs that tests start get theirs from the configuration.
      NODE_COMPILE_CACHE: join(root, '.cache/node'),
      MUSTER_TEST_RESULTS: report,
    },
  })
  const [status] = (await once(child, 'exit')) as [number | null]
  // The other lanes of the system tests append to the same file.
  const named = args.filter((arg) => arg.endsWith('.system.test.ts'))
  const isOwn = ({ name }: Result) => named.length === 0 || named.includes(name)
  return { results: readResults(report).slice(earlier).filter(isOwn), status: status ?? 1 }
}

/**
 * Builds the executables, and returns the folder. A run starts programs hundreds of times, and built ones start in a
 * third of the CPU time. They are also what users run.
 */
async function buildPrograms(folder: string): Promise<string> {
  mkdirSync(folder)
  const link = async (name: (typeof SHIPPED_PROGRAMS)[number]['name']) =>
    symlinkSync((await cachedBuild({ name })).file, join(folder, name))
  await Promise.all(SHIPPED_PROGRAMS.map(({ name }) => link(name)))
  return folder
}

/** Requests the executables again and again until the run is over, because its tests only have links to them. */
async function keepProgramsCached(over: AbortSignal): Promise<void> {
  while (!over.aborted) {
    for (const { name } of SHIPPED_PROGRAMS) await cachedBuild({ name })
    await systemClock.sleep(RENEWAL_MS, over).catch(() => undefined)
  }
}

/**
 * Builds the Debian trees while the first tests run. Most of the time goes into downloads, so a test that waited for
 * them would leave a CPU idle. Build failures are reported by the tests that need the tree.
 *
 * @param over - once aborted, no further builds start
 */
async function buildTreesAhead(over: AbortSignal): Promise<void> {
  for (const recipe of RECIPES.filter(({ conda }) => conda === undefined || isAvailable('conda'))) {
    if (!over.aborted) await debianTree(recipe).catch(() => undefined)
  }
}

process.exitCode = await main()
