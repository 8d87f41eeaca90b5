import { CASES, settingOf } from '../simulation/power-saving/cases.ts'
import { runMuster } from '../simulation/power-saving/muster.ts'
import { BOOTS, IDLE_SECONDS, type Outcome, SLOTS, STEP_MS } from '../simulation/power-saving/nodes.ts'
import { runPowerSaving } from '../simulation/power-saving/slurm.ts'
import type { Benchmark, BenchRow, BenchTarget } from './report.ts'

const MEASURES = [
  { key: 'meanWaitSeconds', label: 'mean wait, s', hasTarget: true },
  { key: 'longestWaitSeconds', label: 'longest wait, s', hasTarget: false },
  { key: 'machineHours', label: 'machine hours', hasTarget: true },
] as const

/** Runs the same jobs with Muster and with a model of Slurm's power saving. In virtual time, the host's speed is irrelevant. */
export const scaling: Benchmark = {
  name: 'scaling',
  title: "Autoscaling: Muster compared with Slurm's power saving, in virtual time",
  missing: () => undefined,
  async run({ report, seeds: { first, last } = { first: 1, last: 5 } }) {
    const rows: BenchRow[] = []
    const targets: BenchTarget[] = []
    for (const [name, trace] of Object.entries(CASES)) {
      report(`scaling: ${name}`)
      const settings = Array.from({ length: last - first + 1 }, (_, index) => settingOf(trace, first + index))
      const muster: Outcome[] = []
      for (const setting of settings) muster.push(await runMuster(setting))
      const slurm = settings.map((setting) => runPowerSaving(setting))
      const ideal = settings.map((setting) => runPowerSaving(setting, STEP_MS))
      for (const { key, label, hasTarget } of MEASURES) {
        const mean = (outcomes: readonly Outcome[]) =>
          outcomes.reduce((sum, one) => sum + one[key], 0) / outcomes.length
        const [what, ratio] = [`${name}: ${label}`, mean(muster) / mean(slurm)]
        rows.push({ what, numbers: { Muster: mean(muster), Slurm: mean(slurm), 'ideal Slurm': mean(ideal) } })
        if (hasTarget) targets.push({ goal: `${what}, at most 1 × Slurm's`, measured: ratio, isMet: ratio <= 1 })
      }
    }
    const notes = [
      `means of seeds ${first} to ${last}; workers have ${SLOTS} job slots, boot in about ${BOOTS.medianMs / 1000} s, and are deleted after ${IDLE_SECONDS} s without a job`,
      'Slurm starts the jobs of a new node at its next 30 s check; "ideal Slurm" starts them at once, which no setting achieves',
    ]
    return { name: scaling.name, title: scaling.title, rows, targets, notes }
  },
}
