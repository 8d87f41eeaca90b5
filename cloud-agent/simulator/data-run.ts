import type { DisabledSafeguard } from './disabled-safeguard.ts'
import { DATA_LOST } from './violations.ts'
import { World } from './world.ts'

const FAULTS = {
  lostResponses: 0.3,
  refusals: 0.1,
  listDelayMs: 240_000,
  omissions: 0.1,
  badBoots: 0.05,
  duplicates: 0.2,
}
/** Fifteen minutes in steps of 5 s, which exceeds every timeout after which a stateless machine is deleted. */
const STEPS_PER_ROUND = 180
const ROUNDS = 10

/**
 * Simulates a stateful head that is powered off, fails, falls silent, is scaled away and changes its spec, while the
 * cloud injects faults and the agent crashes, loses its journal or is restored from a backup. Its owner only sometimes
 * confirms a deletion. Finally she deletes the cluster with its data.
 *
 * @returns the problems found; empty if no data was lost without a confirmation, and the last one left no machine
 */
export function dataProblemsOf(seed: number, disabledSafeguard?: DisabledSafeguard): readonly string[] {
  const world = new World(seed, FAULTS, disabledSafeguard)
  const { cloud, random } = world
  world.isHeadStateful = true
  world.desired(2)
  const backups = [world.state]
  const heads = () => world.records('head').map(({ name }) => name)
  const onHead = (action: (instance: string) => void) => () => {
    for (const { instance } of world.records('head')) action(instance ?? '')
  }
  const actions: readonly (() => void)[] = [
    onHead((instance) => cloud.stop(instance)),
    onHead((instance) => cloud.fail(instance)),
    onHead((instance) => cloud.partition(instance, Infinity)),
    () => world.desired(0),
    () => world.desired(2, `spec ${random.integer(3)}`),
    () => world.drain(0.5),
    () => world.replaceAgent(),
    // A backup from the last minutes of a launch cannot be told from the current journal.
    () => world.replaceAgent(backups[random.integer(Math.max(1, backups.length - 2))]),
    () => world.control({ deleteData: new Set(heads()) }),
    () => world.control({ stopped: new Set(random.fraction() < 0.5 ? heads() : []) }),
    () => world.control({ restarts: new Map(heads().map((name) => [name, world.now])) }),
  ]
  for (let round = 0; round < ROUNDS; round += 1) {
    const early = random.integer(STEPS_PER_ROUND / 4)
    world.run(early, 0.05)
    backups.push(world.state)
    world.run(STEPS_PER_ROUND - early, 0.05)
    cloud.isRefusingPowerActions = random.fraction() < 0.2
    actions[random.integer(actions.length)]?.()
  }
  world.desired(0)
  // A new agent needs several polls to find all instances.
  for (let round = 0; round < 3; round += 1) {
    world.control({ deleteData: new Set([...cloud.machines.values()].map(({ tags }) => tags.name)) })
    world.run(STEPS_PER_ROUND)
  }
  const left = cloud.existingMachines(world.now).map(({ id }) => `${id} is left after the confirmed deletion`)
  // A restored journal breaks other invariants, such as one create request per record.
  return [...world.violations.filter((text) => text.endsWith(DATA_LOST)), ...left]
}
