import { startBatchClouds } from '../cluster/batch-clouds.ts'
import type { TraceOutcome } from '../cluster/traces/trace-outcome.ts'
import { testImage } from '../image/test-image.ts'
import { explainMissing } from '../needs/missing.ts'
import { outputOf, type RunningProgram } from '../program.ts'
import type { Benchmark, BenchRow } from './report.ts'

/** Name of the image without the agent. */
const PLAIN_IMAGE = 'plain'

interface Played {
  readonly trace: string
  readonly scaler: string
  readonly outcome: TraceOutcome
}

/** Runs the same jobs on the same cloud with Muster's autoscaler and with Slurm's power saving. */
export const scaling: Benchmark = {
  name: 'scaling',
  title: "Autoscaling: Muster compared with Slurm's power saving",
  missing: () => explainMissing('lxd-clouds'),
  async run({ report }) {
    const clouds = await startBatchClouds('baked')
    try {
      const { archive = '' } = await testImage('stock', { hasBatch: true, hasArchive: true })
      await clouds.addImage(archive, PLAIN_IMAGE)
      const player = clouds.startScript('traces/play-traces.ts', PLAIN_IMAGE)
      player.child.stdout?.on('data', (line: string) => report(`scaling: ${line.trimEnd()}`))
      const outcomes = await outcomesOf(player)
      const ofMuster = outcomes.filter(({ scaler }) => scaler === 'muster')
      const lost = ofMuster.reduce((sum, { outcome }) => sum + outcome.lost, 0)
      return {
        name: scaling.name,
        title: scaling.title,
        rows: ofMuster.flatMap(({ trace, outcome }) => {
          const peer = outcomes.find((one) => one.trace === trace && one.scaler === 'slurm')
          return peer === undefined ? [] : rowsOf(trace, outcome, peer.outcome)
        }),
        targets: [{ goal: 'Muster loses no jobs', measured: lost, isMet: lost === 0 }],
        notes: [
          'real LXD on this computer; at most 7 workers with one CPU each, deleted after 20 s without a job',
          'the simulation traces with fewer jobs and an hour compressed to a minute; boot times are not compressed',
        ],
      }
    } finally {
      await clouds.remove()
    }
  },
}

function rowsOf(trace: string, muster: TraceOutcome, peer: TraceOutcome): readonly BenchRow[] {
  const row = (what: string, numberOf: (outcome: TraceOutcome) => number) => {
    return { what: `${trace}: ${what}`, numbers: { Muster: numberOf(muster), Slurm: numberOf(peer) } }
  }
  return [
    row('mean wait, s', ({ meanWait }) => meanWait),
    row('longest wait, s', ({ longestWait }) => longestWait),
    row('total machine time, s', ({ machineSeconds }) => machineSeconds),
    row('machines', ({ machines }) => machines),
    row('machines never used', ({ neverUsed }) => neverUsed),
    row('jobs lost', ({ lost }) => lost),
    row('jobs that ran twice', ({ repeated }) => repeated),
  ]
}

async function outcomesOf(program: RunningProgram): Promise<readonly Played[]> {
  return (await outputOf(program))
    .trim()
    .split('\n')
    .map((line) => {
      const [trace, scaler, outcome] = JSON.parse(line) as [string, string, TraceOutcome]
      return { trace, scaler, outcome }
    })
}
