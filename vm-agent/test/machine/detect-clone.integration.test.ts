import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { beforeEach, describe, expect, test } from 'vitest'
import { loadAgentKey } from '../../src/machine/agent-key.ts'
import { checkIdentity } from '../../src/machine/detect-clone.ts'
import { IDENTITY_FILE, loadIdentity } from '../../src/machine/identity-record.ts'
import { temporaryDirectory } from '../apply/tree-fixture.ts'
import { bundleEntry } from '../bundled-entry.ts'

const KILLED_SETTLE = bundleEntry(join(import.meta.dirname, 'killed-settle.ts'))
const UUID = '0c4f1b1e-94a1-4b52-9c2b-57a5b1b0f5aa'
const MACHINE_SPECIFIC_STATE = [
  ...['machine.json', 'agent.key', 'sealing.key', 'mesh', 'assignment.json', 'runs.json'],
  ...['applied-contexts.json', 'unfinished-apply.json', 'of-a-later-version.json'],
]
const STAYS = [
  'originals/etc/motd',
  'saved/0123/etc/motd',
  'past-runs.json',
  'memory.json',
  'history.json',
  'journal/t00000001/log',
  'versions/1.0.0/muster-agent',
  'output/script.log',
]

let root: string
let stateDir: string
let logged: string

beforeEach(() => {
  root = temporaryDirectory()
  stateDir = join(root, 'var/lib/muster')
  logged = ''
})

function put(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true })
  writeFileSync(join(root, path), text)
}

function settle(): Promise<readonly string[]> {
  const log = createLog({
    level: 'debug',
    format: 'json',
    destination: {
      write: (line: string) => {
        logged += line
      },
    },
  })
  return checkIdentity({ clock: systemClock, log }, { root, stateDir, signal: new AbortController().signal })
}

/** A machine that has been used: paired, in a cluster, with a context applied. */
async function usedMachine(): Promise<string> {
  put('sys/class/dmi/id/product_uuid', `${UUID}\n`)
  put('var/lib/cloud/data/instance-id', 'i-1\n')
  put('etc/machine-id', `${'ab'.repeat(16)}\n`)
  await settle()
  const { publicKey } = await loadAgentKey(stateDir)
  for (const name of MACHINE_SPECIFIC_STATE) {
    if (name === 'agent.key') continue
    put(`var/lib/muster/${name === 'mesh' ? 'mesh/cluster-1/node.key' : name}`, 'secret-of-the-original')
  }
  for (const name of STAYS) put(`var/lib/muster/${name}`, 'stays')
  return publicKey
}

const isThere = (name: string) => existsSync(join(stateDir, name))

describe('the state directory of a machine', () => {
  test('silently records which machine it belongs to at the first start', async () => {
    put('sys/class/dmi/id/product_uuid', `${UUID}\n`)
    expect(await settle()).toEqual([])
    expect(await loadIdentity(stateDir)).toMatchObject({ evidence: { productUuid: UUID }, clone: undefined })
  })

  test('still belongs to the machine after reboots, and after cloud-init is removed', async () => {
    const key = await usedMachine()
    expect(await settle()).toEqual([])
    rmSync(join(root, 'var/lib/cloud'), { recursive: true })
    expect(await settle()).toEqual([])
    expect((await loadAgentKey(stateDir)).publicKey).toBe(key)
    for (const name of [...MACHINE_SPECIFIC_STATE, ...STAYS]) expect(isThere(name)).toBe(true)
  })

  test.each([
    ['another instance id', 'var/lib/cloud/data/instance-id', 'i-2\n', 'its cloud instance ID has changed'],
    [
      'other hardware',
      'sys/class/dmi/id/product_uuid',
      '5f0c7d10-1111-4b52-9c2b-57a5b1b0f5aa\n',
      'its hardware UUID has changed',
    ],
  ])(
    "is cleared of the original's identity on a clone with %s, and the clone reports it",
    async (_, path, text, reason) => {
      const key = await usedMachine()
      put(path, text)
      const [reported = ''] = await settle()
      expect(reported).toContain('is a clone of another one')
      expect(reported).toContain(reason)
      for (const name of MACHINE_SPECIFIC_STATE) expect(isThere(name), name).toBe(false)
      for (const name of STAYS) expect(isThere(name), name).toBe(true)
      expect((await loadAgentKey(stateDir)).publicKey).not.toBe(key)
      expect(logged).toContain('this machine is a clone')
      expect(logged + reported).not.toMatch(new RegExp(`secret-of|${UUID}|i-1`))
      expect(await settle()).toEqual([])
      expect(await loadIdentity(stateDir)).toMatchObject({ clone: { isReset: true } })
    },
  )

  test('is not cleared if only the machine ID differs, and the user is notified once', async () => {
    const key = await usedMachine()
    put('etc/machine-id', `${'cd'.repeat(16)}\n`)
    expect(await settle()).toEqual([expect.stringContaining('/etc/machine-id has changed')])
    expect(await settle()).toEqual([])
    expect((await loadAgentKey(stateDir)).publicKey).toBe(key)
  })

  test('without a machine record is assigned to the machine it is found on', async () => {
    const key = await usedMachine()
    rmSync(join(stateDir, IDENTITY_FILE))
    expect(await settle()).toEqual([])
    expect((await loadAgentKey(stateDir)).publicKey).toBe(key)
  })

  test.each(['', '{', '{"version":1}'])('is rejected if its record is corrupt: %j', async (text) => {
    await usedMachine()
    writeFileSync(join(stateDir, IDENTITY_FILE), text)
    await expect(settle()).rejects.toMatchObject({ code: 'state-damaged', hint: expect.stringContaining('clone') })
  })
})

describe("a clone that was stopped while clearing the original's state", () => {
  test.each(['noticed', ...MACHINE_SPECIFIC_STATE, 'done'])(
    'with kill -9 after %s is a new machine at the next start',
    async (step) => {
      const key = await usedMachine()
      put('var/lib/cloud/data/instance-id', 'i-2\n')
      const child = spawn(process.execPath, [KILLED_SETTLE, root, stateDir, step], { stdio: 'ignore' })
      expect(await once(child, 'close')).toEqual([null, 'SIGKILL'])
      expect(await settle()).toHaveLength(step === 'done' ? 0 : 1)
      for (const name of MACHINE_SPECIFIC_STATE) expect(isThere(name), name).toBe(false)
      for (const name of STAYS) expect(isThere(name), name).toBe(true)
      expect((await loadAgentKey(stateDir)).publicKey).not.toBe(key)
      expect(await loadIdentity(stateDir)).toMatchObject({
        evidence: { instanceId: 'i-2' },
        clone: { isReset: true },
      })
    },
  )

  const pending = () => {
    const path = join(stateDir, IDENTITY_FILE)
    const stored = JSON.parse(readFileSync(path, 'utf8'))
    const clone = { noticedAt: '2026-11-22T12:00:00.000Z', changed: ['instance-id'], isReset: false }
    writeFileSync(path, JSON.stringify({ ...stored, clone }))
  }

  test.each(MACHINE_SPECIFIC_STATE.map((_, removed) => [removed]))(
    'finishes at the next start (%i removed)',
    async (removed) => {
      await usedMachine()
      pending()
      for (const name of MACHINE_SPECIFIC_STATE.slice(0, removed)) rmSync(join(stateDir, name), { recursive: true })
      // Even if it no longer looks like a clone: what remains is partial state of the original.
      expect(await settle()).toEqual([expect.stringContaining('is a clone')])
      for (const name of MACHINE_SPECIFIC_STATE) expect(isThere(name), name).toBe(false)
      expect(await loadIdentity(stateDir)).toMatchObject({
        evidence: { instanceId: 'i-1' },
        clone: { isReset: true },
      })
      expect(await settle()).toEqual([])
    },
  )
})
