import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { LinkRule } from './link-rule.ts'
import { resolvedBy } from './mesh-rig.ts'
import { allSee, createMeshWorld, type MeshWorld, mournedSince, resolves, sees } from './mesh-world.ts'
import type { RigMachine } from './rig-machine.ts'

/** One test may wait for several things, each with the rig's timeout. */
const TEST_LIMIT_MS = 600_000
/** Longer than the slowest ping takes to fail. */
const QUIET_MS = 15_000

/** A satellite link, or an overseas link at its worst. */
const OVERSEAS: LinkRule = {
  delayMs: 150,
  jitterMs: 50,
  lossShare: 0.03,
  duplicateShare: 0.02,
  reorderShare: 0.05,
}

const FIXED = ['proxy-a0', 'proxy-a1', 'head', 'proxy-b0', 'proxy-b1'] as const
const WORKERS = ['worker-a0', 'worker-b0'] as const

let world: MeshWorld

const machinesOf = (names: readonly string[]) => names.map((name) => world.machine(name))
const startsWith = (machine: RigMachine) => (found: readonly string[]) => found[0] === machine.host.address

describe('seven real agents in two clouds connected by a slow, lossy link', { tags: ['slow-links'] }, () => {
  beforeAll(async () => {
    world = await createMeshWorld([{ name: 'a' }, { name: 'b' }])
    // The coordinator is in the first cloud: half of the agents join over the line.
    await world.lab.setLink(OVERSEAS)
    await world.add([
      ['a', 'proxy-a0', 'proxy'],
      ['b', 'proxy-b0', 'proxy'],
      ['a', 'head', 'head'],
      ['b', 'proxy-b1', 'proxy'],
      ['a', 'proxy-a1', 'proxy'],
      ['b', 'worker-b0', 'worker'],
      ['a', 'worker-a0', 'worker'],
    ])
  }, TEST_LIMIT_MS)

  afterAll(async () => {
    await world.remove()
  }, 60_000)

  test(
    'all see the shared service providers, and each prefers services in its own cloud',
    async () => {
      await allSee(machinesOf(FIXED))
      for (const worker of machinesOf(WORKERS)) {
        await sees(worker, machinesOf(FIXED), 'alive')
        await resolves(worker, 'proxy', (found) => found.length === 4)
        const own = machinesOf(FIXED).filter(({ slot }) => slot.cloud === worker.slot.cloud)
        const first = (await resolvedBy(worker, 'proxy')).slice(0, 2)
        expect(
          own.map(({ host }) => host.address),
          worker.name,
        ).toEqual(expect.arrayContaining([...first]))
        await resolves(worker, 'head', startsWith(world.machine('head')))
      }
    },
    TEST_LIMIT_MS,
  )

  test(
    'no member is marked as gone because of the link',
    async () => {
      const all = machinesOf([...FIXED, ...WORKERS])
      const since = systemClock.now()
      await systemClock.sleep(QUIET_MS)
      expect(await mournedSince(all, since)).toEqual([])
    },
    TEST_LIMIT_MS,
  )

  test(
    'a service whose machine dies resolves to its replacement in the other cloud',
    async () => {
      const dead = world.machine('head')
      const peer = (await dead.members())?.members.find(({ isSelf }) => isSelf)?.peer ?? ''
      await dead.kill()
      for (const witness of machinesOf(['proxy-a0', 'proxy-b0'])) await sees(witness, [dead], 'gone')
      // The head has one name in all clouds, so its slot moves to another only after its member is removed.
      await world.rig.revoke(dead, peer)
      const heir = await world.rig.addMachine(world.lab.addHost('b', 'heir'), 'head', dead.slot.slot)
      await world.rig.joined(heir)
      for (const machine of machinesOf(['proxy-a0', 'worker-a0', 'worker-b0'])) {
        await resolves(machine, 'head', startsWith(heir))
      }
    },
    TEST_LIMIT_MS,
  )

  test(
    'partitioned clouds keep running and merge again over the same link',
    async () => {
      const sides = [machinesOf(['proxy-a0', 'proxy-a1']), machinesOf(['proxy-b0', 'proxy-b1', 'heir'])] as const
      world.lab.splitClouds()
      // Each half has lost the majority of its peers, and may suspect itself instead of them.
      await sees(world.machine('proxy-a0'), sides[1], 'gone', 'suspect')
      await sees(world.machine('proxy-b0'), sides[0], 'gone', 'suspect')
      await allSee(sides[0])
      await allSee(sides[1])
      world.lab.heal()
      await allSee([...sides[0], ...sides[1]])
      await resolves(world.machine('worker-a0'), 'head', startsWith(world.machine('heir')))
    },
    TEST_LIMIT_MS,
  )
})
