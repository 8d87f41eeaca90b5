import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { PROJECT_ROOT, type RunningProgram, startProgram } from '../program.ts'
import { until } from '../until.ts'

/** A fake npm that counts its runs and installs once the file `go` exists. It exits with its parent command. */
const NPM = `#!/bin/sh
exec setpriv --pdeathsig KILL -- sh -c '
  echo >> installs
  until [ -e go ]; do sleep 0.05; done
  mkdir -p node_modules
  cp package-lock.json node_modules/.package-lock.json'
`
/** Runs until it is stopped, as `npm start` does. */
const TASK = `process.stdout.write('running\\n'); process.stdin.resume()`

let checkout: string
let commands: RunningProgram[]

beforeEach(() => {
  checkout = mkdtempSync(join(tmpdir(), 'muster-checkout-'))
  commands = []
  cpSync(join(PROJECT_ROOT, 'bin'), join(checkout, 'bin'), { recursive: true })
  const files = { 'package-lock.json': '{"packages":{}}', 'tools/npm': NPM, 'tests/run/check.ts': TASK }
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(checkout, path)), { recursive: true })
    writeFileSync(join(checkout, path), text, { mode: 0o755 })
  }
})

afterEach(async () => {
  await Promise.all(commands.map((command) => command.stop()))
  rmSync(checkout, { recursive: true, force: true })
})

function startCommand(): RunningProgram {
  const path = `PATH=${join(checkout, 'tools')}:/usr/bin:/bin`
  const command = startProgram('env', [path, process.execPath, 'bin/bootstrap.mjs', 'check'], {
    cwd: checkout,
    isStdinOpen: true,
    env: { INIT_CWD: checkout },
  })
  commands.push(command)
  return command
}

function installs(): number {
  const path = join(checkout, 'installs')
  return existsSync(path) ? readFileSync(path, 'utf8').length : 0
}

test('commands prepare a checkout one at a time, even after one is killed, and then run concurrently', async () => {
  const first = startCommand()
  await until('the first to install', () => installs() === 1 || undefined)
  const others = [startCommand(), startCommand()]
  const isWaiting = (command: RunningProgram) => command.stderr().includes('Waiting for another command')
  await until('the others to wait, or to install', () => others.every(isWaiting) || installs() > 1 || undefined)
  expect(installs()).toBe(1)

  await first.stop('SIGKILL')
  await until('another one to install', () => installs() > 1 || undefined)
  writeFileSync(join(checkout, 'go'), '')
  await until('both to run', () => others.every((one) => one.stdout() === 'running\n') || undefined)
  expect(installs()).toBe(2)
})

test.each([
  ['this platform is installed', process.platform, 1],
  ['another platform is ignored', 'aix', 0],
])('a missing optional binary for %s', async (_, os, expected) => {
  const packages = { 'node_modules/binary': { version: '1.0.0', optional: true, os: [os], cpu: [process.arch] } }
  cpSync(join(checkout, 'package-lock.json'), join(checkout, 'node_modules/.package-lock.json'))
  writeFileSync(join(checkout, 'package-lock.json'), JSON.stringify({ packages }))
  writeFileSync(join(checkout, 'go'), '')
  const command = startCommand()
  await until('the command to run', () => command.stdout() || undefined)
  expect(installs()).toBe(expected)
})
