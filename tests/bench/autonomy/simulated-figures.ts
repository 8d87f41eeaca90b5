import { scalableServices } from '@muster/clusters/definition/scalable-services.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { runSimulation } from '../../simulation/scaling/engine/run-simulation.ts'
import { createSimulatedClouds } from '../../simulation/scaling/engine/simulated-clouds.ts'
import { createSimulatedHead } from '../../simulation/scaling/engine/simulated-head.ts'
import { compareOnTrace, type Measure, TRACE_CASES, type TraceFigures } from '../../simulation/scaling/trace-figures.ts'
import { type Findings, joinFindings, timeFindings } from './findings.ts'

const MEASURES: Readonly<Record<Measure, { readonly label: string; readonly factor: number }>> = {
  waste: { label: '% of machine time wasted', factor: 100 },
  wait: { label: 'mean wait relative to the peer', factor: 1 },
  neverUsed: { label: '% of machines never used', factor: 100 },
  started: { label: 'machines started per machine needed', factor: 1 },
}

/** Compares waste and wait times on all traces with the Cluster Autoscaler's algorithm. */
export function traceFindings(seeds: readonly number[]): Findings {
  const parts = TRACE_CASES.map((one): Findings => {
    const { ours, peer, judged } = compareOnTrace(one, seeds)
    const row = (what: string, numberOf: (figures: TraceFigures) => number) => {
      return { what: `${one.name}: ${what}`, numbers: { Muster: numberOf(ours), peer: numberOf(peer) } }
    }
    const rows = [
      row(MEASURES.waste.label, ({ waste }) => 100 * waste),
      row('mean wait, s', ({ waitSeconds }) => waitSeconds),
      row(MEASURES.neverUsed.label, ({ neverUsed }) => 100 * neverUsed),
      row('machines started', ({ started }) => started),
    ]
    const targets = judged.map(({ measure, limit, measured }) => {
      const { label: text, factor } = MEASURES[measure]
      const goal = `${one.name}: ${text} ≤ ${Number((factor * limit).toFixed(2))}`
      return { goal, measured: factor * measured, isMet: measured <= limit }
    })
    return { rows, targets, notes: [] }
  })
  const range = `${seeds[0]}-${seeds.at(-1)}`
  return joinFindings(parts, `traces: virtual time, --seeds ${range}; the peer is the Cluster Autoscaler's algorithm`)
}

const withOverflowCloud = (max: number): ClusterDefinition => ({
  services: [
    { name: 'squid', kind: 'per-cloud' },
    { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
    { name: 'worker', kind: 'scalable', max, slotsPerVm: 1 },
  ],
  clouds: [
    { name: 'north', weight: 2 },
    { name: 'south', weight: 1 },
  ],
})
const JOBS = 20
/** Boot times that end at each step between two decisions. */
const BOOTS_MS = [240_000, 245_000, 250_000]

/**
 * Measures overflow to another cloud when the first only turns out to be full by rejecting launches. The `process`
 * driver never does that, so this is simulated.
 */
export function refusalFindings(): Findings {
  const jobs = Array.from({ length: JOBS }, () => ({ submittedAt: 0, runMs: 3_600_000, slots: 1 }))
  const faults = new Map([['north', { capacity: 12 }]])
  const secondsWith = (max: number, medianMs: number) => {
    const options = { boots: { medianMs, spread: 0, lost: 0 }, random: () => 0.5, faults }
    const definition = withOverflowCloud(max)
    const scale = createSimulatedHead(definition, createSimulatedClouds(definition, options))
    let requestedAt = Number.POSITIVE_INFINITY
    runSimulation(scalableServices(definition.services), jobs, options, (simulated) => {
      const nextMs = scale(simulated)
      if (simulated.machines.some(({ cloud }) => cloud === 'south')) requestedAt = Math.min(requestedAt, simulated.now)
      return nextMs
    })
    return (requestedAt - medianMs) / 1000
  }
  // A service at its `max` must give up on the rejected machines before it can request others.
  const times = [JOBS, 2 * JOBS].flatMap((max) => BOOTS_MS.map((medianMs) => secondsWith(max, medianMs)))
  return joinFindings(
    [timeFindings('first cloud rejects launches → worker in the next, excluding boots', times, 150, 's')],
    'rejected launches: the real decision logic in virtual time',
  )
}
