import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startProgram } from '../program.ts'
import { confirmCommit, readCommit } from './commit.ts'
import { appendResult } from './results.ts'

function createCheckout() {
  const parent = mkdtempSync(join(tmpdir(), 'muster-system-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  const folder = join(parent, 'checkout')
  mkdirSync(folder)
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=Ada', '-c', 'user.email=ada@example.org', ...args], { cwd: folder })
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text)
  git('init', '--quiet')
  write('code', 'first')
  git('add', '.')
  git('commit', '--message=first')
  return { folder, git, write, results: join(parent, 'results') }
}

test('every state of a checkout has its own name, and an edit during a run voids it', { tags: ['git'] }, () => {
  const { folder, write } = createCheckout()
  const clean = readCommit(folder)
  expect(confirmCommit(folder, clean)).toMatch(/^[0-9a-f]{12}$/)
  const names = ['code', 'code', 'new', 'new'].map((file, version) => {
    write(file, `${version}`)
    return readCommit(folder)
  })
  expect([...new Set(names)]).toEqual(Array(4).fill(expect.stringContaining(`${clean}-dirty-`)))
  expect(confirmCommit(folder, clean)).toBeUndefined()
})

test('a pass counts only for its commit, and an incomplete run is no success', { tags: ['git'] }, async () => {
  const { folder, git, results } = createCheckout()
  const env = { MUSTER_SYSTEM_RESULTS: results, GIT_DIR: join(folder, '.git'), GIT_WORK_TREE: folder }
  const system = (...args: string[]) => startProgram(process.execPath, ['tests/run/system.ts', ...args], { env }).ended
  const commit = readCommit(folder)
  for (const failed of [['first attempt'], []])
    appendResult(results, { name: 'vm', commit, endedAt: 0, ms: 65_000, passed: 1, skipped: 0, failed })
  expect(await system('--resume', 'vm')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^\nRESULT.*\npassed +1:05 +vm\n/),
  })
  git('commit', '--allow-empty', '--message=second')
  expect(await system('--results', 'vm')).toMatchObject({ code: 1, stdout: expect.stringMatching(/^not run +vm$/m) })
})

// In a private mount namespace, /boot is a short path that hides neither the checkout nor a temporary folder.
test.for([
  ['GiB free', 'mount -o remount,size=64m /boot'],
  ['executing programs', 'mount -o remount,noexec /boot'],
  ['nosuid', 'mount -o remount,nosuid /boot'],
  ['other users', 'chmod 755 /boot'],
  ['overlay', 'cd /boot; mkdir -m 1777 a b c; mount -t overlay -o lowerdir=a,upperdir=b,workdir=c none /boot'],
] as const)(
  'an unfit folder stops a run before its first test: %s',
  { tags: ['root', 'namespaces'] },
  async ([problem, setup]) => {
    const script = `mount -t tmpfs -o size=99g none /boot; (${setup}); exec "$0" tests/run/system.ts vm --help`
    const env = { MUSTER_RIG_FOLDER: '/boot' }
    const run = startProgram('unshare', ['--mount', 'sh', '-ec', script, process.execPath], { env })
    expect(await run.ended).toMatchObject({ code: 78, stdout: '', stderr: expect.stringContaining(problem) })
  },
)
