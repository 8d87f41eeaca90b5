import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../until.ts'
import { PATIENCE, slotKey, viewOf } from './mesh-rig.ts'
import { allSee, createMeshWorld, type MeshWorld, mournedSince, resolves, sees } from './mesh-world.ts'
import { DNS_ADDRESS, type RigMachine } from './rig-machine.ts'

/** One test may wait for several things, each with `PATIENCE`. */
const TEST_LIMIT_MS = 1_800_000

const NEAR = ['proxy-a0', 'head', 'proxy-b0'] as const
const HOME = ['proxy-h0', 'worker-h0'] as const
const ISLAND = ['proxy-i0', 'proxy-i1'] as const

let world: MeshWorld

const machinesOf = (names: readonly string[]) => names.map((name) => world.machine(name))
const startsWith = (machine: RigMachine) => (addresses: readonly string[]) => addresses[0] === machine.host.address
const has = (machine: RigMachine) => (addresses: readonly string[]) => addresses.includes(machine.host.address)

/** Whether all of its connections are direct. */
async function isWithoutRelay(machine: RigMachine): Promise<true | undefined> {
  const members = (await machine.members())?.members
  return members?.every(({ connection }) => connection?.isRelayed !== true) ? true : undefined
}

/** Waits until one machine of each public cloud has only direct connections. */
async function untilDirect(): Promise<void> {
  for (const machine of machinesOf(['proxy-a0', 'proxy-b0', 'proxy-i0'])) {
    await until(`${machine.name} to need no relay`, () => isWithoutRelay(machine), PATIENCE)
  }
}

/** Resolves a name in a host's own network. Returns `nothing` on error. */
async function dnsOf({ host }: RigMachine, name: string): Promise<string> {
  const script = `const r=new (require('dns').promises.Resolver)();r.setServers(['${DNS_ADDRESS}']);r.resolve4('${name}').then(a=>console.log(a.join(' ')),()=>console.log('nothing'))`
  return (await host.start(process.execPath, ['-e', script]).ended).stdout.trim()
}

describe('a cluster of real agents in separate clouds', { tags: ['lab'] }, () => {
  beforeAll(async () => {
    world = await createMeshWorld([
      { name: 'a' },
      { name: 'b' },
      { name: 'home', isBehindNat: true },
      { name: 'island' },
    ])
    await world.add([
      ['a', 'proxy-a0', 'proxy'],
      ['a', 'head', 'head'],
      ['b', 'proxy-b0', 'proxy'],
      ['home', 'proxy-h0', 'proxy'],
      ['b', 'worker-b0', 'worker'],
      ['home', 'worker-h0', 'worker'],
      ['island', 'proxy-i0', 'proxy'],
      ['island', 'proxy-i1', 'proxy'],
    ])
  }, TEST_LIMIT_MS)

  afterAll(async () => {
    await world.remove()
  }, 60_000)

  test(
    'joins with tokens, sees the shared service providers and prefers services in the local cloud',
    async () => {
      const fixed = machinesOf([...NEAR, ...HOME.slice(0, 1), ...ISLAND])
      await allSee(fixed)
      await sees(world.machine('worker-b0'), fixed, 'alive')
      await sees(world.machine('head'), machinesOf(['worker-b0', 'worker-h0']), 'alive')
      expect((await viewOf(world.machine('proxy-b0'))).get('coordinator//0/0')).toBe('alive')
      const worker = world.machine('worker-b0')
      await resolves(worker, 'proxy', (found) => found.length === 5)
      await resolves(worker, 'proxy', startsWith(world.machine('proxy-b0')))
      await resolves(worker, 'head', startsWith(world.machine('head')))
      expect(await dnsOf(world.machine('worker-b0'), 'head.service.muster')).toBe(world.host('head').address)
    },
    TEST_LIMIT_MS,
  )

  test(
    'spans a cloud behind NAT',
    async () => {
      const hidden = world.machine('proxy-h0')
      await sees(world.machine('proxy-b0'), [hidden], 'alive')
      await sees(hidden, machinesOf(NEAR), 'alive')
      await resolves(world.machine('worker-h0'), 'proxy', startsWith(hidden))
    },
    TEST_LIMIT_MS,
  )

  test(
    'stays stable while its coordinator is down, and reconnects to it',
    async () => {
      const { coordinator } = world.rig
      // A connection that still leads through its relay would end with it.
      await untilDirect()
      const since = systemClock.now()
      await coordinator.kill()
      await coordinator.start()
      const all = machinesOf([...NEAR, ...ISLAND, ...HOME])
      for (const machine of all) {
        const isBack = async () => {
          const reported = await machine.members()
          const found = reported?.members.find(({ role }) => role === 'coordinator')
          return found?.status === 'alive' && reported?.standing.phase === 'member' ? true : undefined
        }
        await until(`${machine.name} to meet the coordinator again`, isBack, PATIENCE)
      }
      const members = new Set(
        (await world.machine('proxy-a0').members())?.members
          .filter(({ role }) => role !== 'coordinator')
          .map(({ peer }) => peer),
      )
      const mourned = await mournedSince(all, since)
      expect(mourned.filter((line) => [...members].some((peer) => line.includes(peer)))).toEqual([])
    },
    TEST_LIMIT_MS,
  )

  test(
    'detects an unplugged machine and readmits it',
    async () => {
      const silent = world.machine('proxy-b0')
      const witnesses = machinesOf(['proxy-a0', 'head', 'worker-b0'])
      world.lab.unplug(world.host('proxy-b0'))
      for (const witness of witnesses) await sees(witness, [silent], 'gone')
      await resolves(world.machine('worker-b0'), 'proxy', (found) => found[0] !== silent.host.address)
      world.lab.heal()
      for (const witness of witnesses) await sees(witness, [silent], 'alive')
      await sees(silent, machinesOf(NEAR), 'alive')
    },
    TEST_LIMIT_MS,
  )

  test(
    'discovers members in one network segment by multicast alone',
    async () => {
      const island = machinesOf(ISLAND)
      world.lab.splitClouds()
      for (const machine of island) await machine.kill()
      for (const machine of island) machine.forgetPeers()
      for (const machine of island) machine.start()
      await allSee(island)
      for (const machine of island) await resolves(machine, 'proxy', has(island[0] ?? machine))
      world.lab.heal()
      await sees(world.machine('proxy-a0'), island, 'alive')
      // Some meet through the coordinator first, whose relay is quicker than a dial that began during the cut.
      await untilDirect()
    },
    TEST_LIMIT_MS,
  )
})

describe('real agents behind two NATs', { tags: ['lab'] }, () => {
  test(
    "reach each other through the coordinator, find each other's services and detect a failure",
    async () => {
      const hidden = await createMeshWorld([
        { name: 'a' },
        { name: 'home', isBehindNat: true },
        { name: 'island', isBehindNat: true },
      ])
      try {
        await hidden.add([
          ['home', 'one', 'proxy'],
          ['island', 'two', 'proxy'],
        ])
        const [one, two] = [hidden.machine('one'), hidden.machine('two')]
        await allSee([one, two])
        const isRelayed = async () => {
          const reported = await one.members()
          const other = reported?.members.find((member) => slotKey(member) === slotKey(two.slot))
          return other?.connection?.isRelayed === true ? true : undefined
        }
        await until('a connection through the coordinator', isRelayed, PATIENCE)
        await resolves(one, 'proxy', (found) => found.join(' ') === `${one.host.address} ${two.host.address}`)
        await two.kill()
        await sees(one, [two], 'gone')
      } finally {
        await hidden.remove()
      }
    },
    TEST_LIMIT_MS,
  )
})
