import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { savePairingRecord } from '../../src/machine/pairing-record.ts'
import { applyText, depsFor } from '../apply/apply-fixture.ts'
import { makeTree, readTree, snapshot, temporaryDirectory } from '../apply/tree-fixture.ts'
import { runAgent } from './agent-process.ts'

const PASSWORD = 'Tr0ub4dor-and-three'
const CONTEXT = `[amiconfig]\nplugins=cernvm hostname\n[cernvm]\nusers=ann:ann:${PASSWORD}\nenvironment=A=1\n[hostname]\nhostname=h1\n`

function location(text: string | Uint8Array = CONTEXT) {
  const root = makeTree()
  const file = join(temporaryDirectory(), 'test.context')
  writeFileSync(file, text)
  const state = join(temporaryDirectory(), 'state')
  return { root, file, on: ['--root', root, '--state', state] as const, state }
}

describe('muster-agent apply', { tags: ['slow'] }, () => {
  test('plans, applies, detects no changes, reports and rolls back, with the documented exit codes', {
    tags: ['root'],
  }, async () => {
    const { root, file, on, state } = location()
    const before = snapshot(root, { withTimes: true })
    const dry = await runAgent(['apply', '--dry-run', ...on, file])
    expect(dry.code).toBe(2)
    expect(dry.stdout).toContain('+ user ann')
    expect(snapshot(root, { withTimes: true })).toEqual(before)
    expect(existsSync(state)).toBe(false)
    const applied = await runAgent(['apply', ...on, file])
    expect(applied.code).toBe(0)
    expect(applied.stdout).toMatch(/Applied\. \d+ changed/)
    expect(applied.stderr).toMatch(/\[\d+\/\d+\] done user:ann/)
    expect((await runAgent(['apply', '--dry-run', ...on, file])).code).toBe(0)
    const again = await runAgent(['apply', '--json', ...on, '-'], { input: CONTEXT })
    expect(again.code).toBe(0)
    expect(JSON.parse(again.stdout)).toMatchObject({ summary: { outcome: 'unchanged' }, error: null })
    const status = await runAgent(['status', '--json', ...on])
    expect(JSON.parse(status.stdout)).toMatchObject({ paired: null, hasOpenJournal: false, lockHolder: null })
    expect((await runAgent(['rollback', ...on])).stdout).toContain('Undone.')
    expect(readTree(root, 'etc/shadow')).toMatch(/^ann:!:.*:1:$/m)
    expect((await runAgent(['rollback', ...on])).code).toBe(1)
  })

  test('appears in history, and a rollback dry run shows which context would be restored', async () => {
    const { root, on, state } = location()
    await applyText(depsFor(root, { stateDirectory: state }), CONTEXT)
    const undo = await runAgent(['rollback', '--dry-run', ...on])
    expect(undo).toMatchObject({
      code: 2,
      stdout: expect.stringMatching(/^Would return to no context.\nThis removes test,.*\n\n- password of ann/s),
    })
    expect((await runAgent(['history', ...on])).stdout).toMatch(/^1 +\d+ \w+ \d+ \d+:\d+ UTC +apply +test +applied/m)
    expect((await runAgent(['status', ...on])).stdout).not.toMatch(/\d{4}-\d\d-\d\dT/)
    expect((await runAgent(['history', '1', ...on])).stdout).toContain('+ user ann')
  })

  test('never leaks the password of a context into output, logs or child command lines', {
    timeout: 120_000,
  }, async () => {
    const { file, on, state } = location()
    const seen: string[] = []
    let isOver = false
    const run = runAgent(['apply', ...on, file]).finally(() => {
      isOver = true
    })
    while (!isOver) {
      seen.push(...commandLines())
      await new Promise((resolve) => setImmediate(resolve))
    }
    const end = await run
    expect(end.code).toBe(0)
    expect(seen.some((line) => line.includes(file))).toBe(true)
    expect(seen.filter((line) => line.includes(PASSWORD))).toEqual([])
    expect(`${end.stdout}${end.stderr}`).not.toContain(PASSWORD)
    // An undo needs the text.
    const holders = filesBelow(state).filter((path) => readFileSync(path, 'latin1').includes(PASSWORD))
    expect(holders).toEqual([join(state, 'applied-contexts.json')])
  })

  test.each([
    ['too large', new Uint8Array(1024 * 1024 + 1).fill(0x23)],
    ['a gzip bomb', gzipSync(new Uint8Array(64 * 1024 * 1024).fill(0x23))],
    ['binary', Uint8Array.from([0x7f, 0x45, 0x4c, 0x46, 0, 1, 2, 3])],
    ['for somebody else', '#include\nhttps://example.org/user-data\n'],
    ['malformed', '[cernvm]\nusers=only-a-name\n'],
  ])('rejects a context that is %s, and changes nothing', async (_, text) => {
    const { root, file, on, state } = location(text)
    const before = snapshot(root, { withTimes: true })
    const end = await runAgent(['apply', ...on, file])
    expect(end.code).toBe(65)
    expect(end.stderr).toMatch(/error/)
    expect(snapshot(root, { withTimes: true })).toEqual(before)
    expect(existsSync(state)).toBe(false)
  })

  test('decompresses gzip', async () => {
    const { root, file, on } = location(gzipSync(CONTEXT))
    expect((await runAgent(['apply', ...on, file])).code).toBe(0)
    expect(readTree(root, 'etc/hostname')).toBe('h1\n')
  })

  test('keeps its state inside the tree by default, whatever links the tree has', async () => {
    const { root, file } = location()
    const outside = temporaryDirectory()
    const { symlinkSync } = await import('node:fs')
    symlinkSync(`../../../../../../../..${outside}`, join(root, 'var'))
    expect((await runAgent(['apply', '--root', root, file])).code).toBe(0)
    expect(readdirSync(outside)).toEqual([])
    expect(existsSync(join(root, outside, 'lib/muster/journal'))).toBe(true)
  })

  test('exits with 64 for invalid arguments, and with 65 for a missing file or tree', async () => {
    const { file, on } = location()
    expect((await runAgent(['apply'])).code).toBe(64)
    expect((await runAgent(['apply', '--wait', '-1', ...on, file])).code).toBe(64)
    expect((await runAgent(['no-such-command'])).code).toBe(64)
    expect((await runAgent(['apply', ...on, '/no/such/file'])).code).toBe(65)
    expect((await runAgent(['apply', '--root', '/no/such/tree', file])).code).toBe(65)
  })
})

describe('muster-agent apply without root', { tags: ['root', 'public-checkout'] }, () => {
  const BY_NOBODY = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups', '--'] as const

  function unprivilegedDirectory() {
    const given = location()
    const top = temporaryDirectory()
    chmodSync(top, 0o755)
    const state = join(top, 'state')
    mkdirSync(state)
    for (const path of [given.root, state, ...filesBelow(given.root, true)]) chownSync(path, 65534, 65534)
    for (const path of [join(given.root, '..'), join(given.file, '..')]) chmodSync(path, 0o755)
    return { ...given, on: ['--root', given.root, '--state', state] }
  }

  test('does what can be done and lists what needs root', async () => {
    const { root, file, on } = unprivilegedDirectory()
    const end = await runAgent(['apply', '--json', ...on, file], { by: BY_NOBODY })
    expect(end.stderr).toBe('')
    expect(end.code).toBe(0)
    const report = JSON.parse(end.stdout) as { skipped: { needsRoot: boolean }[] }
    expect(report.skipped.length).toBeGreaterThan(0)
    expect(report.skipped.every(({ needsRoot }) => needsRoot)).toBe(true)
    expect(readTree(root, 'etc/passwd')).toContain('ann:x:1000:')
    const again = await runAgent(['apply', '--json', ...on, file], { by: BY_NOBODY })
    expect(JSON.parse(again.stdout)).toMatchObject({ summary: { outcome: 'unchanged' } })
  })

  test('in strict mode changes nothing and exits with 77', async () => {
    const { root, file, on } = unprivilegedDirectory()
    const before = snapshot(root, { withTimes: true })
    const clean = file.replace('test.context', 'strict.context')
    writeFileSync(clean, '[cernvm]\nusers=ann:ann:$6$s$abc\n')
    const end = await runAgent(['apply', '--strict', ...on, clean], { by: BY_NOBODY })
    expect(end.stdout).toContain('[not-done]')
    expect(end.code).toBe(77)
    expect(snapshot(root, { withTimes: true })).toEqual(before)
  })

  test("in another user's tree exits with 77 and a hint", async () => {
    const { file, root } = unprivilegedDirectory()
    chownSync(join(root, 'etc'), 0, 0)
    const state = join(temporaryDirectory(), 'state')
    const end = await runAgent(['apply', '--root', root, '--state', state, file], { by: BY_NOBODY })
    expect(end.code).toBe(77)
    expect(end.stderr).toContain('Run as root')
  })
})

describe('muster-agent plan', () => {
  test('prints the desired resources and each problem with its location', async () => {
    const { file } = location(`${CONTEXT}[hostnam]\nhostname=x\n`)
    const end = await runAgent(['plan', file])
    expect(end.code).toBe(0)
    expect(end.stdout).toContain('user ann')
    expect(end.stdout).not.toContain(PASSWORD)
    expect(end.stderr).toMatch(/test\.context:8:\d+: warning\[/)
    const strict = await runAgent(['plan', '--strict', '--json', '-'], { input: `${CONTEXT}[hostnam]\nhostname=x\n` })
    expect(strict.code).toBe(65)
    expect(JSON.parse(strict.stdout)).toMatchObject({ isUsable: false, resources: [] })
  })
})

describe('muster-agent doctor', () => {
  test('lists each check, and the reason why a coordinator is unreachable', async () => {
    const { on } = location()
    const server = createServer((_request, response) => response.end('ok'))
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const address = server.address()
    const url = `http://127.0.0.1:${typeof address === 'object' ? address?.port : 0}`
    const well = await runAgent(['doctor', '--json', ...on, '--coordinator', url])
    const checks = (JSON.parse(well.stdout) as { checks: { name: string; status: string }[] }).checks
    expect(checks.map(({ name }) => name)).toEqual([
      'node',
      'rights',
      'state',
      'disk',
      'tools',
      'systemd',
      'clock',
      'coordinator',
      'names',
    ])
    expect(checks.find(({ name }) => name === 'coordinator')?.status).toBe('ok')
    await new Promise((resolve) => server.close(resolve))
    const ill = await runAgent(['doctor', ...on, '--coordinator', url])
    expect(ill.code).toBe(1)
    expect(ill.stdout).toMatch(/fail +coordinator +.*ECONNREFUSED/)
  })

  test('checks the coordinator that the machine is paired with if none is configured', async () => {
    const { on, state } = location()
    mkdirSync(state, { mode: 0o700 })
    await savePairingRecord(state, {
      coordinatorUrl: 'http://127.0.0.1:2',
      machineId: `mch_${'0'.repeat(26)}`,
      machineToken: 'token',
      owner: { accountId: `acc_${'0'.repeat(26)}`, login: 'ann' },
      pairedAt: 0,
    })
    expect((await runAgent(['doctor', ...on])).stdout).toMatch(/fail +coordinator +http:\/\/127\.0\.0\.1:2 cannot be/)
  })
})

describe('muster-agent --help', () => {
  test.each(['plan', 'apply', 'rollback', 'status', 'services', 'members', 'trace', 'doctor', 'run', 'pair'])(
    'knows %s',
    async (name) => {
      const end = await runAgent([name, '--help'])
      expect(end.code).toBe(0)
      expect(end.stdout).toContain(`muster-agent ${name}`)
    },
  )
})

function commandLines(): readonly string[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => {
      try {
        return [readFileSync(`/proc/${pid}/cmdline`, 'latin1')]
      } catch {
        return []
      }
    })
}

function filesBelow(path: string, withDirectories = false): readonly string[] {
  return readdirSync(path, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() || (withDirectories && entry.isDirectory()))
    .map((entry) => join(entry.parentPath, entry.name))
}
