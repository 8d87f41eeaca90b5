import { spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { listFiles } from '../architecture/source.ts'
import { installNeeds } from '../needs/install.ts'

/**
 * Lints all Python with Ruff, and checks the types of all but the tests with mypy. It installs both into `.cache`.
 * `--fix` formats the code.
 */
const TOOLS = ['ruff==0.17.9', 'mypy==2.5.0']
/** These are older than the checks, and do not pass them. Add nothing here. */
const UNCHECKED = new Set([
  'demo/slurm/reaper.py',
  'demo/slurm/relay.py',
  'examples/analysis/analyze.py',
  'examples/sweep/fit.py',
  'image-hooks/files/muster_part_handler.py',
  'tests/real-work/trials/dask/main.py',
  'tests/real-work/trials/submitit/main.py',
  'tests/slurm/clients/all-to-all.py',
])
const TEST_PATH = /^tests\/|\/test\//
const root = join(import.meta.dirname, '../..')
const tools = join(root, '.cache/python', TOOLS.join('-').replaceAll('=', ''))
const isFixing = process.argv.includes('--fix')

function run(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { cwd: root, stdio: 'inherit' }).status === 0
}

const runTool = (...args: readonly string[]) => run(join(tools, 'bin/python'), '-m', ...args)

if (!existsSync(join(tools, 'installed'))) {
  if (process.platform === 'linux') await installNeeds(['python3', 'python3-venv'], console.log)
  const python = existsSync('/usr/bin/python3') ? '/usr/bin/python3' : 'python3'
  if (!run(python, '-m', 'venv', '--clear', tools) || !runTool('pip', 'install', '--quiet', ...TOOLS)) {
    console.error('Cannot install Ruff and mypy. They need Python 3 with venv, and access to PyPI.')
    process.exit(1)
  }
  writeFileSync(join(tools, 'installed'), '')
}

const files = listFiles(root, '**/*.py').filter((file) => !UNCHECKED.has(file))
const sources = files.filter((file) => !TEST_PATH.test(file))
const results = [
  runTool('ruff', 'check', '--quiet', '--no-cache', ...(isFixing ? ['--fix'] : []), ...files),
  runTool('ruff', 'format', '--quiet', '--no-cache', ...(isFixing ? [] : ['--diff']), ...files),
  runTool('mypy', '--strict', '--no-error-summary', `--cache-dir=${join(tools, 'cache')}`, ...sources),
]
process.exitCode = results.every(Boolean) ? 0 : 1
