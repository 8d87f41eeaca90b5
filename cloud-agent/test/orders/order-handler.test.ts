import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import type { Party } from '@muster/protocol/orders/party.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import type { ClusterOrder } from '@muster/protocol/wire/clusters/cluster-orders.ts'
import { ClusterOrderResponse } from '@muster/protocol/wire/clusters/cluster-orders.ts'
import { describe, expect, test } from 'vitest'
import { CLUSTER, drawClient, keyringOf, OWNER } from '../deployments/signed-deployment.ts'
import { createOwnerWorld, desiredWorkers, type TestAgent } from './owner-world.ts'

async function start() {
  const world = await createOwnerWorld()
  const [here, there] = [await world.openHere(), await world.openThere()]
  await world.deploy(1)
  return { ...world, here, there }
}
type World = Awaited<ReturnType<typeof start>>

/** Sends an order signed by the client, and returns the agent's response. */
async function send({ clock, client }: World, agent: TestAgent, change: Partial<ClusterOrder>, by: Party = client) {
  const order: ClusterOrder = {
    agent: agent.peer,
    account: OWNER,
    cluster: 'farm',
    number: clock.now(),
    expiresAt: new Date(clock.now() + 60_000).toISOString(),
    request: { type: 'show' },
    ...change,
  }
  const bytes = signStatement('cluster-order', order, by.signer)
  const sendToPeer = async (sent: Uint8Array) =>
    decodeJson(ClusterOrderResponse, await agent.orderHandler.handle(sent, new AbortController().signal))
  return { bytes, sendToPeer, response: await sendToPeer(bytes) }
}
const refused = (code: string) => ({ type: 'refused', code })

describe('an order', () => {
  test("from the owner returns the cluster's state in all its clouds", async () => {
    const world = await start()
    const view = await world.speak(world.here).show()
    expect(view).toMatchObject({ id: CLUSTER, name: 'farm', amendment: 0 })
    expect(view.deployment).toMatchObject({
      state: 'running',
      clouds: [
        { name: 'here', isOnline: true, revision: 1 },
        { name: 'there', isOnline: true, revision: 1 },
      ],
    })
    world.silent.add(world.there.peer)
    expect((await world.speak(world.here).show()).deployment.clouds[1]).toMatchObject({ isOnline: false })
  })

  test("and its amendment are accepted when the owner's clock is ahead or behind", async () => {
    for (const skewMs of [150_000, -150_000]) {
      const world = await start()
      const client = world.speak(world.here, world.client, OWNER, skewMs)
      await client.amend(await client.show(), desiredWorkers(3, 1))
      expect(world.countsAt(world.here), `${skewMs} ms`).toContain(3)
    }
  })

  test('for costs returns those of all clouds, starting on the requested day', async () => {
    const world = await start()
    const costs = await world.speak(world.here).costs('2026-01-31')
    expect(costs.map(({ cloud, day }) => `${cloud} ${day}`)).toEqual(['here 2026-01-31', 'there 2026-01-31'])
    world.silent.add(world.there.peer)
    expect(await world.speak(world.here).costs('2026-01-01')).toHaveLength(2)
  })

  test("for a console is forwarded to that cloud's agent", async () => {
    const { here, there, speak, silent } = await start()
    const owner = speak(here)
    const sendToPeer = (cloud: string) => owner.console({ cloud, request: 'abc' })
    expect(await sendToPeer('here')).toBe(`abc-of-${here.peer.slice(-4)}`)
    expect(await sendToPeer('there')).toBe(`abc-of-${there.peer.slice(-4)}`)
    silent.add(there.peer)
    await expect(sendToPeer('there')).rejects.toMatchObject({ details: { reason: 'agent-silent' } })
  })

  test('is refused if it was altered or signed for another purpose', async () => {
    const world = await start()
    const { bytes, sendToPeer } = await send(world, world.here, {})
    for (let index = 0; index < bytes.length; index += 7) {
      const altered = bytes.with(index, (bytes[index] ?? 0) ^ 1)
      expect((await sendToPeer(altered))?.type, `byte ${index}`).toBe('refused')
    }
    const order = {
      agent: world.here.peer,
      account: OWNER,
      cluster: 'farm',
      number: 9,
      expiresAt: '',
      request: { type: 'show' },
    }
    expect(await sendToPeer(signStatement('order', order, world.client.signer))).toMatchObject(refused('forged'))
    expect(await sendToPeer(new Uint8Array(3))).toMatchObject(refused('protocol'))
    expect(world.here.orderHandler.rejectionCounts().get('forged')).toBeGreaterThan(10)
  })

  test('cannot be replayed, even after the agent restarts', async () => {
    const world = await start()
    const view = await world.speak(world.here).show()
    await world.clock.advance(10)
    const amended = world.speak(world.here).amend(view, desiredWorkers(3, 1))
    await amended
    const { bytes, response } = await send(world, world.here, { number: world.clock.now() })
    expect(response).toMatchObject(refused('repeated'))
    const reopened = await world.openHere()
    const again = await reopened.orderHandler.handle(bytes, new AbortController().signal)
    expect(decodeJson(ClusterOrderResponse, again)).toMatchObject(refused('repeated'))
  })

  test.each<[string, string, (world: World) => Partial<ClusterOrder>]>([
    ['expired', 'expired', ({ clock }) => ({ expiresAt: new Date(clock.now() - 1).toISOString() })],
    ['valid for days', 'expired', ({ clock }) => ({ expiresAt: new Date(clock.now() + 86_400_000).toISOString() })],
    ['for another agent', 'forged', ({ there }) => ({ agent: there.peer })],
    ['for another cluster', 'unknown-cluster', () => ({ cluster: 'factory' })],
  ])('is refused when it is %s', async (_, code, change) => {
    const world = await start()
    expect((await send(world, world.here, change(world))).response).toMatchObject(refused(code))
    expect(world.here.orderHandler.rejectionCounts()).toEqual(new Map([[code, 1]]))
  })

  test('from a stranger or a removed client is refused without revealing anything about the cluster', async () => {
    const world = await start()
    const [stranger, second] = [await drawClient(), await drawClient()]
    const nobody = refused('unknown-client')
    for (const cluster of ['farm', 'factory']) {
      expect((await send(world, world.here, { cluster }, stranger)).response).toMatchObject(nobody)
    }
    const { keyrings } = world.here
    keyrings.apply([signKeyring(keyringOf(9, [stranger]), stranger.signer)])
    expect((await send(world, world.here, {}, stranger)).response).toMatchObject(nobody)
    keyrings.apply([signKeyring(keyringOf(2, [world.client, second]), world.client.signer)])
    expect((await send(world, world.here, {}, second)).response?.type).toBe('view')
    keyrings.apply([signKeyring(keyringOf(3, [second]), second.signer)])
    expect((await send(world, world.here, { number: world.clock.now() + 5 })).response).toMatchObject(nobody)
  })

  test("reaches only the sender's clusters, even if another account has a cluster with the same name", async () => {
    const world = await start()
    const { here, there, client, speak } = world
    const bob = { cluster: 'clu_01jd0000000000000000000009', account: 'acc_01jd0000000000000000000009' }
    const phone = await drawClient()
    await world.deploy(1, [here, there], false, { ...bob, by: phone })
    const seen = await speak(here, phone, bob.account).show()
    expect([(await speak(here).show()).id, seen.id]).toEqual([CLUSTER, bob.cluster])
    for (const agent of [here, there]) {
      const asBob = speak(agent, phone, bob.account)
      expect(await asBob.console({ cloud: 'there', request: 'abc' })).toBe(`abc-of-${there.peer.slice(-4)}`)
      await expect(speak(agent, phone).show()).rejects.toMatchObject({ code: 'unknown-client' })
      await expect(speak(agent, client, bob.account).show()).rejects.toMatchObject({ code: 'unknown-client' })
    }
    const byId = { account: bob.account, cluster: CLUSTER, number: world.clock.now() + 9 }
    expect((await send(world, here, byId, phone)).response).toMatchObject(refused('unknown-cluster'))
    // An amendment carries its own cluster ID.
    const foreign = { ...(await speak(here).show()), id: bob.cluster }
    await world.clock.advance(10)
    await expect(speak(here).amend(foreign, { type: 'end' })).rejects.toMatchObject({ details: { reason: 'forged' } })
    await world.clock.advance(10)
    await speak(here, phone, bob.account).amend(seen, desiredWorkers(0, 0))
    expect(world.countsAt(here)).toEqual([1, 2, 1])
  })
})

describe('an amendment', () => {
  test('is applied immediately, emits an event, and survives a restart', async () => {
    const world = await start()
    const { here, countsAt } = world
    const view = await world.speak(here).show()
    const changed = await world.speak(here).amend(view, desiredWorkers(4, 0))
    expect([changed.deployment.machines.map(({ count }) => count), changed.amendment > 0]).toEqual([[1, 4, 0], true])
    expect(here.events.pending().map(({ text }) => text)).toEqual([
      'laptop 0 made a change with --via: worker in here 2 → 4, worker in there 1 → 0',
    ])
    expect(countsAt(await world.openHere())).toEqual([1, 4, 0])
  })

  test('can pause the cluster without changing its machines', async () => {
    const world = await start()
    const { here, countsAt } = world
    const owner = world.speak(here)
    const paused = await owner.amend(await owner.show(), { ...desiredWorkers(2, 1), isPaused: true })
    expect([paused.deployment.isPaused, countsAt(here)]).toEqual([true, [1, 2, 1]])
    expect(here.deployments.all().get(CLUSTER)?.isPaused).toBe(true)
    const ended = await owner.amend(paused, { ...desiredWorkers(2, 1), isPaused: false })
    expect(ended.deployment.isPaused).toBeUndefined()
    const texts = here.events.ofCluster(CLUSTER, 0).map(({ text }) => text)
    expect(texts).toEqual([expect.stringContaining('launches paused'), expect.stringContaining('launches resumed')])
  })

  test('reaches the peer agent as soon as it is reachable, and is discarded by the next deployment', async () => {
    const world = await start()
    const { here, there, countsAt, clock, silent } = world
    const ending = new AbortController()
    const running = here.run(ending.signal)
    silent.add(there.peer)
    const seen = await world.speak(here).show()
    const changed = await world.speak(here).amend(seen, desiredWorkers(1, 5))
    await clock.advance(20_000)
    expect(countsAt(there)).toEqual([1, 2, 1])
    silent.clear()
    await clock.advance(20_000)
    expect(countsAt(there)).toEqual([1, 1, 5])
    // A further amendment can be sent to either agent.
    await world.speak(there).amend(changed, { type: 'end' })
    expect(there.deployments.all().get(CLUSTER)?.isTerminating).toBe(true)
    await world.deploy(2)
    expect([countsAt(here), countsAt(there)]).toEqual([
      [1, 2, 1],
      [1, 2, 1],
    ])
    ending.abort()
    await running
  })

  test('also delivers a deployment that the peer agent missed, including the one that ends the cluster', async () => {
    const world = await start()
    const { here, there, countsAt, clock } = world
    await world.deploy(2, [here])
    const ending = new AbortController()
    const running = here.run(ending.signal)
    const seen = await world.speak(here).show()
    await world.speak(here).amend(seen, desiredWorkers(3, 3))
    // Opening the contexts takes real time, not virtual time.
    for (let turn = 0; turn < 1000 && countsAt(there)?.[1] !== 3; turn += 1) await clock.advance(0)
    expect([there.deployments.all().get(CLUSTER)?.revision, countsAt(there)]).toEqual([2, [1, 3, 3]])
    await world.deploy(3, [here], true)
    // A cloud that is removed from a cluster gets such a termination, which must not reach the other clouds.
    const order = here.deployments.rawRequestOf(CLUSTER)
    const request = new TextEncoder().encode(JSON.stringify({ type: 'deployment', order }))
    await there.orderHandler.handlePeerRequest(CLUSTER, request, here.peer, new AbortController().signal)
    expect(there.deployments.all().get(CLUSTER)).toMatchObject({ revision: 3, isTerminating: true })
    ending.abort()
    await running
  })

  test('is refused if its counts are invalid, its view is stale, or the cluster is terminating', async () => {
    const world = await start()
    const owner = world.speak(world.here)
    const seen = await owner.show()
    const change = (view = seen, desired: Parameters<ReturnType<World['speak']>['amend']>[1] = desiredWorkers(3, 1)) =>
      owner.amend(view, desired)
    const reason = (code: string) => ({ code: 'refused', details: { reason: code } })
    await expect(change(seen, desiredWorkers(3, 1, 2))).rejects.toMatchObject(reason('count-refused'))
    await expect(change(seen, desiredWorkers(30, 1))).rejects.toMatchObject(reason('count-refused'))
    const latest = await change()
    await expect(change()).rejects.toMatchObject(reason('changed'))
    await change(latest, { type: 'end' })
    await expect(change(latest)).rejects.toMatchObject(reason('ending'))
  })

  test('applies to the newest deployment, even if only a peer agent has it', async () => {
    const world = await start()
    const { here, there, countsAt } = world
    await world.deploy(2, [there])
    const owner = world.speak(here)
    const seen = await owner.show()
    expect(seen.deployment.revision).toBe(2)
    await owner.amend(seen, desiredWorkers(3, 3))
    expect([here.deployments.all().get(CLUSTER)?.revision, countsAt(here)]).toEqual([2, [1, 3, 3]])
  })

  test("forwarded by a peer agent is accepted only if one of the owner's clients signed it", async () => {
    const world = await start()
    const { here, there, countsAt } = world
    const stranger = await drawClient()
    const passOn = async (by: Party, peer: string) => {
      const value = { cluster: CLUSTER, revision: 1, number: 5, change: desiredWorkers(7, 1) }
      const signed = Buffer.from(signStatement('amendment', value, by.signer)).toString('base64url')
      const request = new TextEncoder().encode(JSON.stringify({ type: 'amendment', signed }))
      return JSON.parse(
        new TextDecoder().decode(
          await here.orderHandler.handlePeerRequest(CLUSTER, request, peer, new AbortController().signal),
        ),
      )
    }
    expect(await passOn(stranger, there.peer)).toEqual({ type: 'amendment', isFollowed: false, revision: 1 })
    await expect(passOn(world.client, 'a worker')).rejects.toMatchObject({ code: 'protocol' })
    expect(countsAt(here)).toEqual([1, 2, 1])
    expect(await passOn(world.client, there.peer)).toEqual({ type: 'amendment', isFollowed: true, revision: 1 })
    expect(countsAt(here)).toEqual([1, 7, 1])
  })
})
