import { DIRECTORY_REFRESH } from '@muster/mesh/internal/records/record.ts'
import { inflict, type Schedule } from './faults.ts'
import { problemsAtRest, problemsNow } from './invariants.ts'
import { createWorld, type WorldOptions } from './world.ts'

/** Time for the cluster to start before the first fault. */
const SETTLE_MS = 30_000
/** Recovery time: a directory record's TTL, plus one round of redialing and refreshing. */
const REST_MS = DIRECTORY_REFRESH.ttlMs + 60_000
const POLL_MS = 10_000

/** The outcome of a run. */
export interface Outcome {
  readonly problems: readonly string[]
  readonly traceHash: string
}

/** Runs a schedule on a small two-cloud cluster, then clears all faults and waits for the recovery time. */
export function runSchedule(schedule: Schedule, options: Partial<WorldOptions> = {}): Outcome {
  const world = createWorld({ workersPerCloud: 4, ...options, seed: schedule.seed })
  const problems = new Set<string>()
  const advance = (ms: number) => {
    for (let left = ms; left > 0; left -= POLL_MS) {
      world.notices.length = 0
      world.advance(Math.min(POLL_MS, left))
      for (const problem of problemsNow(world)) problems.add(problem)
    }
  }
  advance(SETTLE_MS)
  for (const { afterMs, fault } of schedule.faults) {
    advance(afterMs)
    inflict(world, fault)
  }
  world.network.links.heal()
  world.network.links.setLoss(0)
  for (const node of world.nodes.values()) {
    world.skew(node.id, 0)
    if (node.life === 'up') world.thaw(node.id)
    // Without the agents and the coordinator, new members cannot find the others.
    const isMeetingPoint = node.membership.role === 'cloud-agent' || node.membership.role === 'coordinator'
    if (node.life === 'dead' && isMeetingPoint) world.restart(node.id)
  }
  advance(REST_MS)
  for (const problem of problemsAtRest(world)) problems.add(problem)
  return { problems: [...problems], traceHash: world.traceHash() }
}
