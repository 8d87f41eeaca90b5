import { execFileSync, spawn } from 'node:child_process'
import { appendFileSync, lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { describe, expect, test } from 'vitest'
import type { ApplyDeps } from '../../src/apply/apply-report.ts'
import { createJournal } from '../../src/apply/journal/journal.ts'
import { decodeLog, encodeRecord } from '../../src/apply/journal/journal-record.ts'
import { recoverJournal } from '../../src/apply/journal/recover-journal.ts'
import { transactionDepsOf } from '../../src/apply/journal/transaction-deps.ts'
import { takeApplyLock } from '../../src/apply/state/apply-lock.ts'
import { prepareStateDirectory } from '../../src/apply/state/state-directory.ts'
import { BARE_ENVIRONMENT } from '../agent-program.ts'
import { applyResources, applyText, depsFor, ORIGIN } from './apply-fixture.ts'
import { fillTree, makeTree, readTree, snapshot, temporaryDirectory } from './tree-fixture.ts'

const CONTEXT =
  '[amiconfig]\nplugins=cernvm hostname\n[cernvm]\nusers=ann:ann:$6$s$abc\nenvironment=A=1\n[hostname]\nhostname=h1\n'
const recover = (deps: ApplyDeps) => recoverJournal(transactionDepsOf(deps, { path: SYSTEM_PATH, clock: deps.clock }))
const logOf = (deps: ApplyDeps) => {
  const base = join(deps.stateDirectory, 'journal')
  return join(base, readdirSync(base)[0] ?? '', 'log')
}
const file = (path: string, text: string) =>
  ({ kind: 'file', path, content: new TextEncoder().encode(text), mode: 0o644, owner: {}, origin: ORIGIN }) as const

describe('the journal', () => {
  test('is private, and so are its files', async () => {
    const deps = depsFor(makeTree())
    await applyText(deps, CONTEXT)
    await applyResources(deps, [file('/etc/a', '1')])
    expect(lstatSync(deps.stateDirectory).mode & 0o777).toBe(0o700)
    expect(lstatSync(join(deps.stateDirectory, 'journal')).mode & 0o777).toBe(0o700)
    expect(lstatSync(logOf(deps)).mode & 0o777).toBe(0o600)
    for (const name of ['apply.lock', 'apply.lock.holder', 'history.json', 'memory.json', 'applied-contexts.json']) {
      expect(lstatSync(join(deps.stateDirectory, name)).mode & 0o777, name).toBe(0o600)
    }
  })

  test('with a torn last line rolls back the complete entries', async () => {
    const root = makeTree()
    const deps = depsFor(root)
    const before = snapshot(root, { withTimes: true })
    await applyResources(deps, [file('/etc/a', '1'), file('/etc/hostname', '2')])
    appendFileSync(logOf(deps), '0123abcd {"type":"int')
    const recovery = await recover(deps)
    expect(recovery).toMatchObject({ isComplete: true, problems: [] })
    expect(snapshot(root, { withTimes: true })).toEqual(before)
  })

  test('with a corrupt line in the middle rolls back the rest and reports it', async () => {
    const root = makeTree()
    const deps = depsFor(root)
    await applyResources(deps, [file('/etc/a', '1'), file('/etc/b', '2')])
    const lines = readFileSync(logOf(deps), 'utf8').split('\n')
    writeFileSync(logOf(deps), lines.with(1, `${lines[1]?.slice(0, -2)}xx`).join('\n'))
    const recovery = await recover(deps)
    expect(recovery?.isComplete).toBe(false)
    expect(recovery?.problems.join()).toContain('damaged')
    expect(() => readTree(root, 'etc/b')).toThrow('ENOENT')
  })

  test('reads back what it writes, and rejects modified lines', () => {
    const line = encodeRecord({ type: 'commit', finishedAt: 12 })
    expect(decodeLog(line, 'log')).toEqual({
      records: [{ type: 'commit', finishedAt: 12 }],
      isTorn: false,
      isDamaged: false,
    })
    expect(decodeLog(line.replace('12', '13'), 'log')).toMatchObject({ records: [], isTorn: true })
    expect(decodeLog(`${line}${line.slice(0, 20)}`, 'log')).toMatchObject({ isTorn: true, isDamaged: false })
  })

  test('is deleted once an apply has finished', async () => {
    const deps = depsFor(makeTree())
    await applyText(deps, CONTEXT)
    expect(await createJournal(deps.stateDirectory).list()).toEqual([])
  })
})

describe('rollback', () => {
  test('saves a file that was modified during the apply', async () => {
    const deps = depsFor(makeTree())
    await applyResources(deps, [file('/etc/a', '1')])
    fillTree(deps.root, { 'etc/a': 'mine' })
    const [, copy = ''] = (await recover(deps))?.problems.join().split(' is saved as ') ?? []
    expect(readTree('/', copy)).toBe('mine')
  })

  test('keeps the accounts that a script has created', async () => {
    const deps = depsFor(makeTree())
    const { transaction } = await applyResources(deps, [
      { kind: 'group', name: 'lab', isSystem: false, origin: ORIGIN },
    ])
    await transaction.effect({ what: 'script', undo: [] }, async () =>
      appendFileSync(join(deps.root, 'etc/group'), 'postgres:x:120:\n'),
    )
    await transaction.rollback()
    expect(readTree(deps.root, 'etc/group').match(/lab|postgres/g)).toEqual(['postgres'])
  })

  test('that cannot restore something reports what, and sets the journal aside', async () => {
    const root = makeTree()
    const deps = depsFor(root)
    fillTree(root, { 'srv/old': 'x' })
    await applyResources(deps, [
      { kind: 'file', path: '/srv/old', content: new Uint8Array(), mode: 0o644, owner: {}, origin: ORIGIN },
    ])
    rmSync(join(root, 'srv/old'))
    fillTree(root, { 'srv/old/mine': 'x' })
    expect(await recover(deps)).toMatchObject({ isComplete: false })
    expect(readdirSync(join(deps.stateDirectory, 'journal'))[0]).toMatch(/^kept-/)
    expect(await recover(deps)).toBeUndefined()
  })
})

describe('two concurrent applies', () => {
  const lock = (state: string, waitSeconds: number, onWait?: (holder: string) => void) =>
    takeApplyLock(state, { waitSeconds, command: 'test', onWait })

  test('are serialized: the second reports who holds the lock', async () => {
    const deps = depsFor(makeTree())
    await prepareStateDirectory(deps.stateDirectory)
    const acquired = await lock(deps.stateDirectory, 0)
    await expect(applyText(deps, CONTEXT)).rejects.toMatchObject({
      code: 'locked',
      message: expect.stringContaining(`process ${process.pid} (test)`),
    })
    const waiting: string[] = []
    const second = applyText(deps, CONTEXT, {
      waitSeconds: 60,
      onWait: (holder) => {
        waiting.push(holder)
        void acquired.release()
      },
    })
    expect((await second).summary.outcome).toBe('applied')
    expect(waiting).toEqual([`process ${process.pid} (test)`])
  })

  test('a lock whose holder was killed is released immediately', async () => {
    const state = join(temporaryDirectory(), 'muster')
    mkdirSync(state, { mode: 0o700 })
    const script = `const { takeApplyLock } = await import(process.argv[1])
      globalThis.lock = await takeApplyLock(process.argv[2], { waitSeconds: 0, command: 'holder' })
      console.log('held')
      process.stdin.resume()`
    const source = join(import.meta.dirname, '../../src/apply/state/apply-lock.ts')
    const holder = spawn(process.execPath, ['--input-type=module', '--eval', script, source, state], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    await new Promise((resolve) => holder.stdout.once('data', resolve))
    await expect(lock(state, 0)).rejects.toMatchObject({ code: 'locked' })
    const ended = new Promise((resolve) => holder.once('exit', resolve))
    holder.kill('SIGKILL')
    await ended
    await (await lock(state, 0)).release()
  })
})

describe('a full disk', { tags: ['namespaces'] }, () => {
  test('during an apply is reported, and the machine is left unchanged', () => {
    const location = temporaryDirectory()
    const entry = join(import.meta.dirname, 'disk-full-entry.ts')
    const script = 'mount -t tmpfs -o size=2m tmpfs "$1" && exec "$2" "$3" "$1"'
    const output = execFileSync('unshare', ['--mount', 'sh', '-c', script, 'full', location, process.execPath, entry], {
      encoding: 'utf8',
      env: BARE_ENVIRONMENT,
    })
    const result = JSON.parse(output) as { outcomes: string[]; codes: string[]; isSame: boolean; freeAfter: boolean }
    expect(result.isSame).toBe(true)
    expect(new Set(result.outcomes)).toEqual(new Set(['rolled-back']))
    expect(new Set(result.codes)).toEqual(new Set(['disk-full']))
  })
})
