import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { type KilledStep, runWithKills } from '../kills/kill-run.ts'
import { startKillWorld } from '../kills/kill-world.ts'
import type { Benchmark, BenchResult } from './report.ts'
import { median } from './statistics.ts'

const SEEDS = { full: 100, quick: 10 } as const
const FULL_RUNS = 10
/** Number of clusters after which the coordinator and clouds are recreated, so that no run depends on leftovers. */
const SEEDS_PER_WORLD = 10
const HEAL_LIMIT_MS = 120_000
const STEPS = ['deploy', 'change', 'delete'] as const

/** Kills processes while clusters are deployed, changed and deleted, and measures the recovery time. */
export const kills: Benchmark = {
  name: 'kills',
  title: 'Clusters on two clouds while the coordinator, cloud agents and machines are killed',
  heedsSignal: true,
  missing: () => undefined,
  async run({ signal, runs, seeds = { first: 1, last: runs < FULL_RUNS ? SEEDS.quick : SEEDS.full }, report }) {
    const steps: KilledStep[] = []
    const failures: string[] = []
    let next = seeds.first
    while (next <= seeds.last && !signal.aborted) {
      await using world = await startKillWorld()
      const last = Math.min(seeds.last, next + SEEDS_PER_WORLD - 1)
      for (let isWhole = true; isWhole && next <= last; next++) {
        try {
          const done = await Promise.race([runWithKills(world, next), aborted(signal)])
          if (done === undefined) break
          steps.push(...done)
          for (const step of done) report(`kills: seed ${next}: ${formatStep(step)}`)
        } catch (error) {
          // In a terminal, Ctrl-C also reaches the child processes.
          if (signal.aborted) break
          failures.push(messageOf(error))
          report(`kills: FAILED, ${messageOf(error)}`)
          // Leftovers would disturb the next seeds, so start a fresh environment.
          isWhole = false
        }
      }
    }
    return resultOf(steps, failures, next - seeds.first)
  },
}

function formatStep({ step, victim, killedAfterMs, healedAfterMs }: KilledStep): string {
  return `${step}, ${victim} killed after ${killedAfterMs} ms, recovered ${Math.round(healedAfterMs)} ms later`
}

function resultOf(steps: readonly KilledStep[], failures: readonly string[], count: number): BenchResult {
  const victims = [...new Set(steps.map(kindOf))].toSorted()
  const rows = STEPS.flatMap((step) =>
    victims.flatMap((victim) => {
      const times = steps.filter((one) => one.step === step && kindOf(one) === victim).map((one) => one.healedAfterMs)
      if (times.length === 0) return []
      const seconds = { 'median s': median(times) / 1000, 'longest s': Math.max(...times) / 1000 }
      return [{ what: `${step}, ${victim} killed`, numbers: { kills: times.length, ...seconds } }]
    }),
  )
  const longest = Math.max(0, ...steps.map(({ healedAfterMs }) => healedAfterMs))
  const whole = steps.filter(({ step }) => step === 'delete').length
  return {
    name: kills.name,
    title: `${kills.title} (${count} clusters)`,
    rows,
    targets: [
      {
        goal: `all ${count} clusters reached the desired state and left nothing behind`,
        measured: whole,
        isMet: whole === count,
      },
      { goal: 'seconds to reach the desired state ≤ 120', measured: longest / 1000, isMet: longest <= HEAL_LIMIT_MS },
    ],
    notes: [
      'times run from the kill until agent state, mesh and processes match the desired state, and include the rest of the step',
      'each slot had at most one member per generation, and each machine at most one process',
      ...failures,
    ],
  }
}

function kindOf({ victim }: KilledStep): string {
  return victim.replace(/ (of|muster-).*$/, '')
}
