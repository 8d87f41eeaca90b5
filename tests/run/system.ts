import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { dirname, join, matchesGlob } from 'node:path'
import { didYouMean } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { listFiles } from '../architecture/source.ts'
import { appendResult, findStatus, formatTable, readResults } from './results.ts'
import {
  listNames,
  narrow,
  OWN_RUNNER_FILES,
  type Selection,
  SUITES,
  selectSystemTests,
  testName,
} from './system-tests.ts'

/** `npm run test:system [-- NAME…]`: runs the selected system tests one group after another, and summarizes them. */
const root = join(import.meta.dirname, '../..')
const RESULTS = process.env['MUSTER_SYSTEM_RESULTS'] ?? join(root, '.cache/system-tests.jsonl')
const SHARD = /^--shard=([1-9]\d*)\/(\d+)$/
const files = listFiles(root, '**/*.system.test.ts').filter(
  (file) => !OWN_RUNNER_FILES.some((pattern) => matchesGlob(file, pattern)),
)

async function main(args: readonly string[]): Promise<number> {
  if (args[0] === '--help' || args[0] === '--list') {
    console.log(usage())
    return 0
  }
  const [, shard = 1, shards = 1] = args.map((arg) => SHARD.exec(arg)).find(Boolean) ?? []
  if (args.includes('--install')) process.env['MUSTER_INSTALL'] = '1'
  const rest = args.filter((arg) => !['--install', '--resume', '--results'].includes(arg) && !SHARD.test(arg))
  if (Number(shard) > Number(shards) || rest.some((arg) => arg.startsWith('--shard'))) {
    console.error('Expected a form such as --shard=2/6.')
    return EXIT.usage
  }
  const selection = selectSystemTests(rest, files)
  if ('unknownName' in selection) {
    const names = [...SUITES.map(({ name }) => name), ...files.map(testName)]
    const suggestion = didYouMean(selection.unknownName, names) ?? ''
    console.error(`There is no system test named "${selection.unknownName}". ${suggestion}`.trimEnd())
    console.error('List them with: npm run test:system -- --list')
    return EXIT.usage
  }
  const share = narrow(selection, (_, index) => index % Number(shards) === Number(shard) - 1)
  // With options, only a part may run, which must not count as a pass later.
  if (share.options.length > 0) return await runSelection(share, undefined)
  const isResumed = args.includes('--resume')
  const isShown = args.includes('--results')
  if (rest.length === 0 && !isResumed && !isShown) rmSync(RESULTS, { force: true })
  const earlier = readResults(RESULTS)
  const remaining = narrow(share, (name) => !isShown && !(isResumed && findStatus(earlier, name) === 'passed'))
  const status = await runSelection(remaining, RESULTS)
  const results = readResults(RESULTS).slice(isResumed || isShown ? 0 : earlier.length)
  console.log(`\n${formatTable(results, listNames(share))}`)
  if (listNames(share).every((name) => ['passed', 'skipped'].includes(findStatus(results, name)))) return status
  console.log('To run only what has not passed, use --resume.')
  return status || 1
}

/** @param results - the file in which to record them */
async function runSelection(selection: Selection, results: string | undefined): Promise<number> {
  const vitest = ['tests/run/test.ts', 'system', '--project', 'system', ...selection.files, ...selection.options]
  let status = selection.files.length === 0 ? 0 : await run(vitest, results)
  for (const { name, command } of selection.suites) {
    if (isStopping) break
    const startedAt = performance.now()
    const code = await run(command)
    const outcome = code === 0 ? { passed: 1, failed: [] } : { passed: 0, failed: [`exit code ${code}`] }
    if (results !== undefined && !isStopping)
      appendResult(results, { name, ms: performance.now() - startedAt, skipped: 0, ...outcome })
    status ||= code
  }
  return status || Number(isStopping)
}

let isStopping = false

/** Runs a script and returns its exit code. Signals are forwarded, so that it can remove its machines before it exits. */
async function run([script = '', ...args]: readonly string[], results?: string): Promise<number> {
  const command = ['--pdeathsig', 'TERM', '--', process.execPath, join(root, script), ...args]
  const child = spawn('setpriv', command, { stdio: 'inherit', env: { ...process.env, MUSTER_TEST_RESULTS: results } })
  const stop = (signal: NodeJS.Signals) => {
    isStopping = true
    // A terminal has already sent Ctrl-C to the whole process group.
    if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal)
  }
  process.on('SIGINT', stop).on('SIGTERM', stop)
  const [code] = (await once(child, 'exit')) as [number | null]
  process.off('SIGINT', stop).off('SIGTERM', stop)
  return code ?? 1
}

function usage(): string {
  const folders = Array.from(Map.groupBy(files, dirname), ([folder, members]) => {
    return `  ${`${folder}/`.padEnd(28)} ${members.map(testName).join(' ')}`
  })
  return `npm run test:system [-- NAME…]

Runs system tests: all of them, or those that you name. Most need root.
Results are recorded in MUSTER_SYSTEM_RESULTS, or else in .cache, until the next full run starts.

  --install    Install the Debian packages that the tests need, as CI=true does
  --resume     Run only what has not passed since then
  --results    Print the table, and run nothing
  --shard=I/N  Run the Ith of N parts

Suites (add --help after the name for their options):
${SUITES.map(({ name, summary }) => `  ${name.padEnd(10)} ${summary}`).join('\n')}

Test files, selected by name or by folder:
${folders.join('\n')}`
}

process.exitCode = await main(process.argv.slice(2))
