// @module-tag slow

import { createHash } from 'node:crypto'
import { readFile, rename, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { recoverMachines } from '@muster/cli/devices/recover-machines.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { needsDecision, waitsForValues } from '@muster/protocol/format/apply-result.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { notifyFollowers } from '@muster/protocol/orders/followers.ts'
import type { OwnedMachine } from '@muster/protocol/orders/owned-machine.ts'
import { type ClaimedMachine, claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { parsePin } from '@muster/protocol/pairing/pin.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { createTerminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { linkedClientOf, planAndApply } from '../running/own.ts'
import { createPairingWorld, type PairingWorld, type WorldAgent } from './pairing-world.ts'

const CONTEXT_ID = 'ctx_01hzzzzzzzzzzzzzzzzzzzzzzz'
const SSH_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ/W0Px191R2Em7g9Axe3SZ5FOIuoLLuKT+fdOXp0mNQ'

let world: PairingWorld

beforeEach(async () => {
  world = await createPairingWorld()
})

afterEach(() => world.close())

function hostnameContext(name: string, version: number, id?: string) {
  const text = `[amiconfig]\nplugins=hostname\n[hostname]\nhostname=${name}.example.org\n`
  return proposalOf('small', version, text, id)
}

/** A context that requires these parameters and writes their values where programs on the machine can read them. */
function poolContext(version: number, names: readonly string[]) {
  const declared = names.map((name) => `${name} = text\n`).join('')
  const variables = names.map((name) => `${name.toUpperCase()}={{parameter.${name}}}`).join(',')
  return proposalOf('pool', version, `[parameters]\n${declared}\n[cernvm]\nenvironment=${variables}\n`)
}

function proposalOf(name: string, version: number, text: string, id = CONTEXT_ID) {
  const digest = createHash('sha256').update(text).digest('hex')
  return { context: { id, name, version, digest }, text, isStrict: false }
}

function claimWith(api: ApiClient, pin: string): Promise<ClaimedMachine> {
  const { signal } = new AbortController()
  return claimMachine({ api, pin: parsePin(pin), random: systemRandom, clock: world.clock, signal })
}

async function pairWith(client: OwnerClient, agent: WorldAgent, before: readonly string[] = []): Promise<OwnedMachine> {
  const pin = await world.until('a PIN', () => agent.pins().find((one) => !before.includes(one)))
  const claimed = await world.during('the claim', claimWith(client.api, pin))
  await world.during('the handshake', claimed.connect())
  return world.during('the introduction', claimed.introduce(client))
}

function hostname(): Promise<string> {
  return readFile(join(world.root, 'etc/hostname'), 'utf8')
}

function environment(): Promise<string> {
  return readFile(join(world.root, 'etc/cernvm/environment.conf'), 'utf8')
}

/** Saves versions of a context with the CLI. @returns its id */
async function saveVersions(api: ApiClient, name: string, texts: readonly string[]): Promise<string | undefined> {
  const file = join(world.root, 'context')
  for (const text of texts) {
    await writeFile(file, text)
    await world.runMuster('alice', ['context', 'save', file, '--name', name])
  }
  return (await api.contexts.list()).items[0]?.id
}

const quiet = () => undefined

test("a paired machine plans, applies, follows, updates and rolls back on its owner's orders", async () => {
  const agent = await world.startAgent()
  const alice = await linkedClientOf(await world.signUp('alice'))
  await world.during('the keyring', alice.synchronize())
  const machine = await pairWith(alice, agent)

  const planned = await world.during('the plan', machine.plan(hostnameContext('first', 1)))
  if (planned.type !== 'planned') throw new Error(planned.message)
  expect(planned.changes).toContainEqual(expect.objectContaining({ address: 'hostname' }))
  const steps: string[] = []
  const done = await world.during(
    'the apply',
    machine.apply(planned.ticket, ({ phase }) => steps.push(phase)),
  )
  expect(done.summary.outcome).toBe('applied')
  expect(steps).toContain('done')
  expect(await hostname()).toContain('first')

  const again = machine.apply(planned.ticket, quiet)
  await expect(world.during('the repeated apply', again)).rejects.toMatchObject({ details: { reason: 'ticket-stale' } })

  const view = await world.during('the view', machine.inspect())
  expect(view).toMatchObject({ context: { version: 1 }, isFollowing: false, isApplying: false })
  expect(await world.during('following', machine.follow(view.ticket, true))).toMatchObject({ isFollowing: true })
  const follower = await world.until('a follower', async () =>
    (await alice.api.machines.list()).items.find(({ status }) => status.isFollowing),
  )
  await world.during('the update', notifyFollowers(alice, [follower], hostnameContext('second', 2)))
  await world.until('the new version', async () => ((await hostname()).includes('second') ? true : undefined))

  const now = await world.during('the view', machine.inspect())
  expect(now).toMatchObject({ context: { version: 2 }, isFollowing: true })
  const back = await world.during('the plan of the undo', machine.planUndo())
  expect(back.changes).toMatchObject([{ summary: expect.stringContaining('first.example.org') }])
  const undone = await world.during('the undo', machine.apply(back.ticket, quiet))
  expect(undone.summary.outcome).toBe('undone')
  expect(await hostname()).toContain('first')
  expect(await world.during('the view', machine.inspect())).toMatchObject({ isFollowing: false })
  for (const name of ['orders.json', 'sealing.key'])
    expect((await stat(join(agent.stateDir, name))).mode & 0o777).toBe(0o600)
})

test('the owner gets the usage lines from the machine, which does not report them to the coordinator', async () => {
  const agent = await world.startAgent()
  const alice = await linkedClientOf(await world.signUp('alice'))
  const machine = await pairWith(alice, agent)
  const text = 'http://localhost:8888/lab/private-path'
  const done = await world.during('the apply', planAndApply(machine, proposalOf('lab', 1, `[usage]\nlab = ${text}\n`)))
  const view = await world.during('the view', machine.inspect())
  expect([done, view]).toMatchObject([{ usage: [{ text }] }, { usage: [{ text }] }])
  const listed = await world.until('the report', async () =>
    (await alice.api.machines.list()).items.find(({ status }) => status.lastApply !== undefined),
  )
  expect(JSON.stringify(listed)).not.toContain('private-path')
})

test('a version that fails on the first follower only withdraws access on the second, and the CLI says why', async () => {
  const agent = await world.startAgent()
  const alice = await linkedClientOf(await world.signUp('alice'))
  await world.during('the keyring', alice.synchronize())
  const machine = await pairWith(alice, agent)
  const texts = [
    `[cernvm]\nusers=ada:ada:sesame\nssh_keys=ada:${SSH_KEY}\n`,
    '#cloud-config\nwrite_files: [{ path: /etc/passwd/below, content: x }]\n',
  ] as const
  const contextId = await saveVersions(alice.api, 'small', texts)
  const withKey = proposalOf('small', 1, texts[0], contextId)
  const keys = () => readFile(join(world.root, 'home/ada/.ssh/authorized_keys'), 'utf8').catch(() => '')
  await world.during('the first version', planAndApply(machine, withKey))
  await world.during('following', machine.follow((await world.during('the view', machine.inspect())).ticket, true))
  const seen = (find: (machine: Machine) => boolean) =>
    world.until('the report', async () => (await alice.api.machines.list()).items.find(find))
  const second = await seen(({ status }) => status.isFollowing === true)
  await agent.stop()
  // The same tree with a new state is another machine.
  await rename(agent.stateDir, `${agent.stateDir}-second`)
  const otherAgent = await world.startAgent()
  const other = await pairWith(alice, otherAgent)
  await world.during('the first version', planAndApply(other, hostnameContext('first', 1, contextId)))
  await world.during('following', other.follow((await world.during('the view', other.inspect())).ticket, true))
  const first = await seen(({ id, status }) => id === other.machineId && status.isFollowing === true)

  const broken = proposalOf('small', 2, texts[1], contextId)
  await world.during('the update', notifyFollowers(alice, [first, second], broken))
  const waiting = await seen(({ rollout }) => rollout?.failure !== undefined)
  expect(waiting).toMatchObject({ id: second.id, rollout: { version: 2, canary: { id: first.id } } })
  await otherAgent.stop()
  await world.takeDown()
  await world.bringUp()
  const { stdout } = await world.runMuster('alice', ['machine', 'show', second.id])
  expect(stdout).toContain('The rollout of version 2 has stopped, because it ')
  expect(stdout).toContain('muster machine history')
  const shown = (await world.runMuster('alice', ['context', 'show', 'small'])).stdout
  expect(shown).toContain(`version 2 has stopped, because it was rejected on ${first.name}.`)
  expect(shown).toContain(`  muster machine history ${first.name}\n  muster machine apply --all-with small small\n`)

  expect(await keys()).toContain(SSH_KEY)
  await rename(agent.stateDir, `${agent.stateDir}-first`)
  await rename(`${agent.stateDir}-second`, agent.stateDir)
  await world.startAgent()
  await world.until('the withdrawal', async () => ((await keys()).includes(SSH_KEY) ? undefined : true))
  const after = await seen(({ id, status }) => id === second.id && status.state !== 'applying')
  expect(after).toMatchObject({ status: { state: 'configured', context: { version: 1 } }, rollout: waiting.rollout })
})

test('two copies of a disk only withdraw access until the owner pairs one again, and the CLI says how', async () => {
  const stopped = await world.startAgent()
  const alice = await linkedClientOf(await world.signUp('alice'))
  await world.during('the keyring', alice.synchronize())
  const machine = await pairWith(alice, stopped)
  const text = `${hostnameContext('first', 1).text}[cernvm]\nusers=ada:ada:sesame\nssh_keys=ada:${SSH_KEY}\n`
  const withKey = proposalOf('small', 1, text.replace('plugins=hostname', 'plugins=hostname cernvm'))
  await world.during('the first version', planAndApply(machine, withKey))
  await world.during('following', machine.follow((await world.during('the view', machine.inspect())).ticket, true))
  await stopped.stop()
  const copy = await world.startCopy()
  const original = await world.startAgent()
  const copied = await world.until('the detection', async () =>
    (await alice.api.machines.list()).items.find(({ copies }) => copies !== undefined),
  )

  await expect(world.during('an order', machine.inspect())).rejects.toMatchObject({ code: 'machine-copied' })
  const hasKey = async (root: string) =>
    (await readFile(join(root, 'home/ada/.ssh/authorized_keys'), 'utf8').catch(() => '')).includes(SSH_KEY)
  expect([await hasKey(world.root), await hasKey(copy.root)]).toEqual([true, true])
  await original.stop()
  await world.during('the update', notifyFollowers(alice, [copied], hostnameContext('second', 2)))
  await world.until('the withdrawal on the copy', async () => !(await hasKey(copy.root)) || undefined)
  const later = world.clock.now() + 70_000
  await world.until('the next polls', async () => {
    await world.clock.advance(1000)
    return world.clock.now() > later || undefined
  })
  const restarted = await world.startAgent()
  await world.until('the withdrawal on the original', async () => !(await hasKey(world.root)) || undefined)
  const copyHostname = () => readFile(join(copy.root, 'etc/hostname'), 'utf8')
  for (const name of [await hostname(), await copyHostname()]) expect(name).toContain('first')
  expect((await world.runMuster('alice', ['machine', 'list'])).stdout).toContain('copied disk')
  const { stdout } = await world.runMuster('alice', ['machine', 'show', copied.id])
  expect(stdout).toContain("Several copies of this machine's disk have been running at the same time")
  expect(stdout).toContain('Run "muster-agent pair --yes" as root on the copy that you want to keep')

  await restarted.requestPin('owner')
  const kept = await pairWith(alice, restarted)
  expect(kept.machineId).toBe(copied.id)
  await world.during('the second version', planAndApply(kept, hostnameContext('third', 3)))
  expect([await hostname(), await copyHostname()]).toEqual([
    expect.stringContaining('third'),
    expect.stringContaining('first'),
  ])
})

test('a new version with an additional parameter waits for its value, and the page, CLI and machine all show that', async () => {
  const agent = await world.startAgent()
  const alice = await linkedClientOf(await world.signUp('alice'))
  await world.during('the keyring', alice.synchronize())
  const machine = await pairWith(alice, agent)
  const first = { ...poolContext(1, ['key']), parameters: { key: 'k1' } }
  await world.during('the first version', planAndApply(machine, first))
  await world.during('following', machine.follow((await world.during('the view', machine.inspect())).ticket, true))
  const seen = (find: (machine: Machine) => boolean) =>
    world.until('the report', async () => (await alice.api.machines.list()).items.find(find))

  const second = poolContext(2, ['key', 'site'])
  await world.during(
    'the update',
    notifyFollowers(alice, [await seen(({ status }) => status.isFollowing === true)], second),
  )
  // One report may have the outcome while the apply is still ending.
  const waiting = await seen(({ status }) => waitsForValues(status.lastApply) && status.state !== 'applying')
  expect(waiting.status).toMatchObject({ state: 'configured', isFollowing: true, context: { version: 1 } })
  expect(await environment()).toBe('KEY=k1\n')
  const shown = await world.runMuster('alice', ['machine', 'show', waiting.name])
  expect(shown.stdout).toContain(`muster machine apply ${waiting.name} pool`)
  expect((await world.runMuster('alice', ['machine', 'list'])).stdout).toContain('needs input')
  expect(agent.serial().replaceAll(/\s+/g, ' ')).toContain('a parameter is missing')
  await agent.stop()
  const again = await world.startAgent()
  await world.until('the same after a restart', () => again.serial().includes('a parameter is missing') || undefined)
  const { history } = await world.during('the history', machine.inspect(['history']))
  expect(history?.[0]).toMatchObject({ context: { version: 2 }, warnings: [expect.stringContaining('"site"')] })

  const requested = await world.during('the plan', machine.plan(second))
  expect(requested).toMatchObject({
    type: 'refused',
    parameters: [{ source: 'kept' }, { name: 'site', source: 'missing' }],
  })
  await world.during('the second version', planAndApply(machine, { ...second, parameters: { site: 'north' } }))
  expect(await environment()).toBe('KEY=k1\nSITE=north\n')
  const follower = await seen(({ status }) => status.context?.version === 2)
  expect(follower.status.isFollowing).toBe(true)
  await world.during('the next update', notifyFollowers(alice, [follower], poolContext(3, ['site'])))
  await world.until('the third version', async () => ((await environment()) === 'SITE=north\n' ? true : undefined))
})

test('an update that would replace an edited file waits, and the CLI and machine show that', async () => {
  const agent = await world.startAgent()
  const alice = await linkedClientOf(await world.signUp('alice'))
  await world.during('the keyring', alice.synchronize())
  const machine = await pairWith(alice, agent)
  const motd = (version: number) =>
    proposalOf('motd', version, `#cloud-config\nwrite_files: [{path: /etc/motd, content: version ${version}}]\n`)
  const path = join(world.root, 'etc/motd')
  await world.during('the first version', planAndApply(machine, motd(1)))
  await world.during('following', machine.follow((await world.during('the view', machine.inspect())).ticket, true))
  const seen = (find: (machine: Machine) => boolean) =>
    world.until('the report', async () => (await alice.api.machines.list()).items.find(find))
  await writeFile(path, 'edited')

  const follower = await seen(({ status }) => status.isFollowing === true)
  await world.during('the update', notifyFollowers(alice, [follower], motd(2)))
  const waiting = await seen(({ status }) => needsDecision(status.lastApply) && status.state !== 'applying')
  expect(waiting.status).toMatchObject({ state: 'configured', isFollowing: true, context: { version: 1 } })
  expect((await world.runMuster('alice', ['machine', 'show', waiting.name])).stdout).toMatch(
    /waits for your decision.*are already withdrawn/s,
  )
  expect((await world.runMuster('alice', ['machine', 'list'])).stdout).toContain('needs input')
  expect(agent.serial().replaceAll(/\s+/g, ' ')).toContain('an update waits for a decision')

  const plan = await world.during('the plan', machine.plan(motd(1)))
  expect(plan).toMatchObject({ changes: [], diagnostics: [{ code: 'drift' }] })
  expect(await readFile(path, 'utf8')).toBe('edited')
  await world.during('the repair', planAndApply(machine, { ...motd(1), isForced: true }))
  expect(await readFile(path, 'utf8')).toBe('version 1')
})

test('a PIN for an additional client adds it to the machine, which keeps its owner, name and context', async () => {
  const agent = await world.startAgent()
  const api = await world.signUp('alice')
  const laptop = await linkedClientOf(api)
  const before = await pairWith(laptop, agent)
  await world.during('the apply', planAndApply(before, hostnameContext('first', 1)))

  const seen = agent.pins()
  await agent.requestPin('client')
  const pin = await world.until('a PIN', () => agent.pins().find((one) => !seen.includes(one)))
  const eve = await world.signUp('eve')
  await expect(world.during('the claim of a stranger', claimWith(eve, pin))).rejects.toMatchObject({
    code: 'pin-unknown',
  })

  // Simulates a lost laptop: no client is left to approve this one.
  const after = await pairWith(await world.replaceDevices('alice'), agent, seen)
  expect(after.machineId).toBe(before.machineId)
  expect(await world.during('the view', after.inspect())).toMatchObject({ context: { name: 'small', version: 1 } })
  expect((await api.machines.list()).items).toHaveLength(1)
  await world.until('the owner on the console', () =>
    agent.serial().split('This machine belongs to alice.').length > 2 ? true : undefined,
  )
  await expect(world.during('the lost one', before.inspect())).rejects.toMatchObject({ code: 'unknown-client' })
})

test('a recovery waits for the PIN of a paired machine, which then refuses the lost device', async () => {
  const agent = await world.startAgent()
  const lost = await pairWith(await linkedClientOf(await world.signUp('alice')), agent)
  const client = await world.replaceDevices('alice')
  const recover = (...typed: string[]) => {
    const [input, screen] = [
      Object.assign(new PassThrough(), { isTTY: true }),
      Object.assign(new PassThrough(), { isTTY: true }),
    ]
    screen.on('data', (text) => {
      if (String(text).includes('PIN from that command')) setImmediate(() => input.write(`${typed.shift()}\n`))
    })
    const terminal = createTerminal({ input, output: screen, errors: screen }, { isQuiet: false, isJson: false })
    const deps = { terminal, random: systemRandom, clock: world.clock, signal: new AbortController().signal }
    return world.during('the recovery', recoverMachines(deps, client))
  }
  expect(await recover('')).toEqual([expect.stringContaining('still trust the lost devices')])

  const seen = agent.pins()
  await agent.requestPin('client')
  const pin = await world.until('a PIN', () => agent.pins().find((one) => !seen.includes(one)))
  expect(await recover('mistyped', pin)).toEqual([])
  await expect(world.during('the lost one', lost.inspect())).rejects.toMatchObject({ code: 'unknown-client' })
})
