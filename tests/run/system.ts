import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { dirname, join, matchesGlob } from 'node:path'
import { didYouMean } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { listFiles } from '../architecture/source.ts'
import { OWN_RUNNER_FILES, POSTGRES, SUITES, selectSystemTests, testName } from './system-tests.ts'

/** `npm run test:system [-- NAME…]`: runs the selected system tests one group after another, and summarizes them. */
const root = join(import.meta.dirname, '../..')
const files = listFiles(root, '**/*.system.test.ts').filter(
  (file) => !OWN_RUNNER_FILES.some((pattern) => matchesGlob(file, pattern)),
)

async function main(args: readonly string[]): Promise<number> {
  if (args[0] === '--help' || args[0] === '--list') {
    console.log(usage())
    return 0
  }
  const selection = selectSystemTests(args, files)
  if ('unknownName' in selection) {
    const names = [...SUITES.map(({ name }) => name), POSTGRES, ...files.map(testName)]
    const suggestion = didYouMean(selection.unknownName, names) ?? ''
    console.error(`There is no system test named "${selection.unknownName}". ${suggestion}`.trimEnd())
    console.error('List them with: npm run test:system -- --list')
    return EXIT.usage
  }
  const { vitest, suites } = selection
  const runs = [
    ...(vitest === undefined ? [] : [{ name: 'test files', command: ['tests/run/test.ts', 'system', ...vitest] }]),
    ...suites,
  ]
  const summary: string[] = []
  let status = 0
  for (const { name, command } of runs) {
    const startedAt = performance.now()
    const code = await run(command)
    const minutes = ((performance.now() - startedAt) / 60_000).toFixed(1)
    summary.push(`${code === 0 ? 'ok    ' : 'FAILED'} ${name} (${minutes} min)`)
    status ||= code
    if (isStopping) return status || 1
  }
  if (runs.length > 1) console.log(`\n${summary.join('\n')}`)
  return status
}

let isStopping = false

/** Runs a script and returns its exit code. Signals are forwarded, so that it can remove its machines before it exits. */
async function run([script = '', ...args]: readonly string[]): Promise<number> {
  const command = ['--pdeathsig', 'TERM', '--', process.execPath, join(root, script), ...args]
  const child = spawn('setpriv', command, { stdio: 'inherit' })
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

Suites (add --help after the name for their options):
${SUITES.map(({ name, summary }) => `  ${name.padEnd(10)} ${summary}`).join('\n')}

Test files, selected by name or by folder:
${folders.join('\n')}

"${POSTGRES}" runs the coordinator's route tests on PostgreSQL.`
}

process.exitCode = await main(process.argv.slice(2))
