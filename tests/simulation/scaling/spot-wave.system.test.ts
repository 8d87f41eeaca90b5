import { World } from '@muster/cloud-agent/simulator/world.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'

const RELIABLE = { lostResponses: 0, refusals: 0, listDelayMs: 0, omissions: 0, badBoots: 0 }
/** Number of 5 s steps in one minute. */
const MINUTE = 12
const WORKERS = 40
const NOTICE_MS = 120_000
/** Shorter than the notice period, so a notified worker loses no job. */
const JOB_MS = 60_000
const SEEDS = Array.from({ length: 20 }, (_, index) => 1501 + index)

/** Runs a wave: 60% are evicted with notice, 10% are evicted without notice, and 10% get a notice that is withdrawn. */
function runWave(seed: number, isReceived = true) {
  const random = createSeededRandom(seed)
  const world = new World(seed, RELIABLE)
  // A draining machine finishes its current job and starts no new one.
  world.isBusy = ({ phase, since }) => phase === 'joined' || (phase === 'draining' && world.now - since < JOB_MS)
  world.spot = { share: 1, fallback: random.fraction() < 0.7 }
  world.desired(WORKERS)
  world.run(30 * MINUTE)
  const workers = world.members('worker')
  const [reported, silent, kept] = [0.6, 0.1, 0.1].map((part) => workers.splice(0, part * WORKERS)) as [
    string[],
    string[],
    string[],
  ]
  // The agent can crash at any point during the wave.
  const deaths = random.fraction() < 0.5 ? 0.05 : 0
  world.cloud.hasSpotCapacity = random.fraction() < 0.5
  const before = new Set(world.state.records.keys())
  for (const record of reported) world.evictions.announce(record, world.now + NOTICE_MS, isReceived)
  for (const record of silent) world.evictions.announce(record, world.now, false)
  for (const record of kept) world.evictions.announce(record, world.now + NOTICE_MS, isReceived)
  // Records of the replacements, including those whose request was refused immediately.
  const successors = new Set<string>()
  for (let step = 0; step < 2; step += 1) {
    world.run(1, deaths)
    for (const { name } of world.records('worker')) if (!before.has(name)) successors.add(name)
  }
  for (const record of kept) world.evictions.withdraw(record)
  world.run(3 * MINUTE, deaths)
  const most = world.cloud.existingMachines(world.now).length
  world.cloud.hasSpotCapacity = true
  world.run(60 * MINUTE)
  return { world, successors: successors.size, maxCount: most, lost: world.lostJobs }
}

test(`a wave of evictions triggers replacements within 10 s, loses no jobs on notified workers, and leaves no surplus (${SEEDS.length} seeds)`, () => {
  for (const seed of SEEDS) {
    const { world, successors, maxCount: most, lost } = runWave(seed)
    const facts = { seed, successors, maxCount: most, lost }
    expect(successors, JSON.stringify(facts)).toBeGreaterThanOrEqual(0.7 * WORKERS)
    expect(lost, JSON.stringify(facts)).toBeLessThanOrEqual(0.1 * WORKERS)
    expect(most, JSON.stringify(facts)).toBeLessThanOrEqual(1 + WORKERS + 0.1 * WORKERS)
    expect(
      [world.joinedCount('worker'), world.cloud.existingMachines(world.now).length],
      JSON.stringify(facts),
    ).toEqual([WORKERS, WORKERS + 1])
    expect(world.violations).toEqual([])
  }
})

test('jobs are lost if machines do not forward their eviction notices', () => {
  expect(runWave(SEEDS[0] ?? 0, false).lost).toBeGreaterThan(0.1 * WORKERS)
})
