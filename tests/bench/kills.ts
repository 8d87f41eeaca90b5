import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { type KilledStep, runWithKills } from '../kills/kill-run.ts'
import { startKillWorld } from '../kills/kill-world.ts'
import type { Benchmark, BenchResult } from './report.ts'
import { median } from './statistics.ts'

const SEEDS = { full: 100, quick: 10 } as const
const FULL_RUNS = 10
/** A new coordinator and new clouds after so many clusters: what one leaves must not be needed by the next. */
const SEEDS_PER_WORLD = 10
const HEAL_LIMIT_MS = 120_000
const STEPS = ['deploy', 'change', 'delete'] as const

/** Clusters during whose deployment, change and end something is killed, and how long they need to be whole again. */
export const kills: Benchmark = {
  name: 'kills',
  title: 'Clusters on two clouds while coordinator, cloud agents and machines are killed',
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
          // Ctrl-C in a terminal reaches the programs too.
          if (signal.aborted) break
          failures.push(messageOf(error))
          report(`kills: FAILED, ${messageOf(error)}`)
          // What it has left would disturb the next ones, so these get a new world.
          isWhole = false
        }
      }
    }
    return resultOf(steps, failures, next - seeds.first)
  },
}

function formatStep({ step, victim, killedAfterMs, healedAfterMs }: KilledStep): string {
  return `${step}, ${victim} killed after ${killedAfterMs} ms, whole ${Math.round(healedAfterMs)} ms later`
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
        goal: `all ${count} clusters were what was wanted in the end, and left nothing`,
        measured: whole,
        isMet: whole === count,
      },
      { goal: 'seconds until all is as wanted ≤ 120', measured: longest / 1000, isMet: longest <= HEAL_LIMIT_MS },
    ],
    notes: [
      'times are from the kill until ledgers, mesh and processes agree on what is wanted, the rest of the step included',
      'each place had one member at most in each generation, and each machine one process',
      ...failures,
    ],
  }
}

function kindOf({ victim }: KilledStep): string {
  return victim.replace(/ (of|muster-).*$/, '')
}
