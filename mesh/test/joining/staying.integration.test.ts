import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { Joining } from '../../src/joining/joining.ts'
import { FILES } from '../../src/storage/stored-files.ts'
import type { Identity } from '../../src/trust/identity.ts'
import { newFolder } from '../storage/folder.ts'
import { agentA, defineCluster, identityOf } from '../trust/cluster.ts'
import {
  createJoinWorld,
  HOUR,
  hasProblem,
  isMember,
  isRefused,
  type JoinWorld,
  type Machine,
  pass,
  reached,
  startMachine,
} from './join-world.ts'
import { createTestIssuer } from './test-issuer.ts'

const first = identityOf(20)
const isLapsed = (joining: Joining) => joining.phase().phase === 'lapsed'
const certificateOf = (machine: Machine) => machine.joining.credentials()?.certificate

async function joinedMachine(world: JoinWorld): Promise<Machine> {
  const machine = await startMachine(world, { folder: newFolder(), token: await world.agent.newToken() })
  await reached(machine, isMember)
  return machine
}

/** Restarts a machine's process with the same folder. */
async function restart(world: JoinWorld, machine: Machine, passMs = 0): Promise<Machine> {
  await machine.stop()
  await pass(world, passMs)
  return startMachine(world, { folder: machine.storage.folder })
}

/** Cloud a gets a second agent, in a newer definition. */
async function withSecondAgent(world: JoinWorld, identity: Identity) {
  const agents = [agentA, identity].map(({ peer }) => ({ peer, addresses: [] }))
  const definition = defineCluster({ version: 2, clouds: [{ name: 'a', agents }] })
  const streams = world.network.start(identity.peer)
  return { definition, agent: await createTestIssuer({ clock: world.clock, streams, identity, definition }) }
}

describe('a member', { tags: ['slow'] }, () => {
  test('renews its certificate after two thirds of its lifetime, and stores the new one', async () => {
    const world = await createJoinWorld()
    const machine = await joinedMachine(world)
    const before = certificateOf(machine)
    await pass(world, 14 * HOUR)
    expect(certificateOf(machine)).toBe(before)
    await pass(world, 4 * HOUR)
    await reached(machine, () => certificateOf(machine) !== before)
    expect(machine.storage.documents().certificate).toBe(certificateOf(machine))
    await pass(world, 30 * HOUR)
    expect(machine.phases.map(({ phase }) => phase)).not.toContain('lapsed')
  })

  test('is still a member after a restart, even if no issuer is reachable', async () => {
    const world = await createJoinWorld()
    const machine = await joinedMachine(world)
    world.network.stop(agentA.peer)
    const again = await restart(world, machine, 10 * HOUR)
    expect(again.joining.phase()).toEqual({ phase: 'member', problem: undefined })
    expect(again.joining.credentials()?.membership).toMatchObject({ peer: first.peer, slot: { slot: 0 } })
  })

  test('lapses without its issuer, and is restored when that is back', async () => {
    const world = await createJoinWorld()
    const machine = await joinedMachine(world)
    world.network.cut(agentA.peer, first.peer)
    await pass(world, 18 * HOUR)
    expect(machine.joining.phase()).toMatchObject({
      phase: 'member',
      problem: expect.stringMatching(/cannot be reached/),
    })
    await pass(world, 7 * HOUR)
    expect(machine.joining.phase().phase).toBe('lapsed')
    world.network.reconnect(agentA.peer, first.peer)
    await pass(world, HOUR)
    await reached(machine, isMember)
    expect(machine.joining.phase().problem).toBeUndefined()
  })

  test('renews a certificate that expired while it was off, within the grace period', async () => {
    const world = await createJoinWorld()
    const machine = await joinedMachine(world)
    const again = await restart(world, machine, 3 * 24 * HOUR)
    expect(again.phases[0]?.phase).toBe('lapsed')
    await reached(again, isMember)
  })

  test('renews the certificate of a head however long it was off', async () => {
    const world = await createJoinWorld()
    const head = await startMachine(world, { token: await world.agent.newToken({ service: 'head' }) })
    await reached(head, isMember)
    await head.stop()
    world.clock.jump(400 * 24 * HOUR)
    await reached(await startMachine(world, { folder: head.storage.folder }), isMember)
  })

  test('rejoins after 60 days through an issuer that has no journal and an older definition', async () => {
    const world = await createJoinWorld()
    const newer = defineCluster({ version: 2 })
    world.agent.publish(newer)
    const head = await startMachine(world, { token: await world.agent.newToken({ service: 'head' }) })
    await reached(head, isMember)
    await head.stop()
    world.network.stop(agentA.peer)
    world.clock.jump(60 * 24 * HOUR)
    await createTestIssuer({
      clock: world.clock,
      streams: world.network.start(agentA.peer),
      approve: async () => undefined,
    })
    const woken = await startMachine(world, { folder: head.storage.folder })
    await reached(woken, isMember)
    expect(woken.joining.credentials()?.definition.token).toBe(newer.token)
  })

  test('reports that it needs a new token after the grace period', async () => {
    const world = await createJoinWorld()
    const machine = await joinedMachine(world)
    await machine.stop()
    world.clock.jump(9 * 24 * HOUR)
    const late = await startMachine(world, { folder: machine.storage.folder })
    expect(late.joining.phase()).toMatchObject({
      phase: 'refused',
      cause: 'certificate-expired',
      problem: expect.stringMatching(/new join token/),
    })
    await late.stop()
    const token = await world.agent.newToken({ generation: 2 })
    const anew = await startMachine(world, { folder: machine.storage.folder, token })
    await reached(anew, isMember)
    expect(anew.joining.credentials()?.membership.slot.generation).toBe(2)
  })

  test('is permanently refused when it has been superseded in its slot or revoked', async () => {
    const world = await createJoinWorld()
    const replaced = await joinedMachine(world)
    const token = await world.agent.newToken({ generation: 2 })
    await reached(await startMachine(world, { token, identity: identityOf(21) }), isMember)
    await pass(world, 18 * HOUR)
    await reached(replaced, isRefused)
    expect(replaced.joining.phase()).toMatchObject({ cause: 'slot-superseded' })
    const revoked = await startMachine(world, {
      token: await world.agent.newToken({ slot: 5 }),
      identity: identityOf(22),
    })
    await reached(revoked, isMember)
    await world.agent.revoke([identityOf(22).peer], world.clock.now())
    await pass(world, 18 * HOUR)
    await reached(revoked, isRefused)
    expect(revoked.joining.phase()).toMatchObject({ cause: 'certificate-revoked' })
    expect(world.agent.refusals.totals()).toEqual(
      new Map([
        ['slot-superseded', 1],
        ['certificate-revoked', 1],
      ]),
    )
  })

  test('falls back to a newly provided token when its certificate is refused', async () => {
    const world = await createJoinWorld()
    const machine = await joinedMachine(world)
    const other = await world.agent.newToken({ generation: 2 })
    await reached(await startMachine(world, { token: other, identity: identityOf(21) }), isMember)
    await machine.stop()
    world.clock.jump(17.5 * HOUR)
    const token = await world.agent.newToken({ generation: 3 })
    const again = await startMachine(world, { folder: machine.storage.folder, token })
    await reached(again, (joining) => joining.credentials()?.membership.slot.generation === 3)
    expect(again.phases[0]?.phase).toBe('member')
    expect(again.storage.isTokenUsed(token)).toBe(true)
  })

  test('uses another agent in its cloud when its issuer is gone', async () => {
    const world = await createJoinWorld()
    const machine = await joinedMachine(world)
    world.network.stop(agentA.peer)
    const second = identityOf(7)
    const { definition, agent } = await withSecondAgent(world, second)
    machine.joining.acceptDefinition(definition)
    const before = certificateOf(machine)
    await pass(world, 18 * HOUR)
    await reached(machine, () => certificateOf(machine) !== before)
    expect(machine.joining.credentials()?.membership.issuer).toBe(second.peer)
    expect(agent.refusals.totals().size).toBe(0)
  })
})

describe('stored state', { tags: ['slow'] }, () => {
  test('is rejected if forged: the machine joins with its token, or reports what it needs', async () => {
    const world = await createJoinWorld()
    const machine = await joinedMachine(world)
    const other = await startMachine(world, {
      token: await world.agent.newToken({ slot: 1 }),
      identity: identityOf(21),
    })
    await reached(other, isMember)
    await machine.stop()
    const { folder } = machine.storage
    writeFileSync(join(folder, FILES.certificate), `${certificateOf(other)}\n`)
    const stolen = await startMachine(world, { folder })
    expect(stolen.joining.phase()).toMatchObject({ phase: 'refused', cause: 'certificate-other-peer' })
    await stolen.stop()
    writeFileSync(join(folder, FILES.certificate), `${certificateOf(machine)?.slice(0, -8)}AAAAAAAA\n`)
    const forged = await startMachine(world, { folder })
    expect(forged.joining.phase()).toMatchObject({ phase: 'refused', cause: 'certificate-forged' })
    await forged.stop()
    const token = await world.agent.newToken({ generation: 2 })
    await reached(await startMachine(world, { folder, token }), isMember)
  })

  test('may be absent: a machine that has nothing reports that it needs a token', async () => {
    const world = await createJoinWorld()
    const machine = await startMachine(world)
    expect(machine.joining.phase()).toMatchObject({ phase: 'refused', cause: 'no-certificate' })
    expect(hasProblem(machine.joining) && !isLapsed(machine.joining)).toBe(true)
  })
})
