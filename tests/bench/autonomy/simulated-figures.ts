import { scalableServices } from '@muster/clusters/autoscaler/scalable-services.ts'
import { createFarmClouds } from '@muster/clusters/simulation/farm-clouds.ts'
import { createFarmScaler } from '@muster/clusters/simulation/farm-scaler.ts'
import { runFarm } from '@muster/clusters/simulation/simulate-cluster.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { compareOnTrace, type Measure, TRACE_CASES, type TraceFigures } from '../../simulation/scaling/trace-figures.ts'
import { type Findings, joinFindings, timeFindings } from './findings.ts'

const MEASURES: Readonly<Record<Measure, { readonly words: string; readonly factor: number }>> = {
  waste: { words: '% of machine time wasted', factor: 100 },
  wait: { words: "mean wait ÷ the peer's", factor: 1 },
  neverUsed: { words: '% of machines never used', factor: 100 },
  started: { words: 'machines started for each one needed', factor: 1 },
}

/** Waste and waits on all traces, beside the rule of the Cluster Autoscaler. */
export function traceFindings(seeds: readonly number[]): Findings {
  const parts = TRACE_CASES.map((one): Findings => {
    const { ours, peer, judged } = compareOnTrace(one, seeds)
    const row = (what: string, numberOf: (figures: TraceFigures) => number) => {
      return { what: `${one.name}: ${what}`, numbers: { Muster: numberOf(ours), peer: numberOf(peer) } }
    }
    const rows = [
      row(MEASURES.waste.words, ({ waste }) => 100 * waste),
      row('mean wait, s', ({ waitSeconds }) => waitSeconds),
      row(MEASURES.neverUsed.words, ({ neverUsed }) => 100 * neverUsed),
      row('machines started', ({ started }) => started),
    ]
    const targets = judged.map(({ measure, limit, measured }) => {
      const { words, factor } = MEASURES[measure]
      const wish = `${one.name}: ${words} ≤ ${Number((factor * limit).toFixed(2))}`
      return { wish, measured: factor * measured, isMet: measured <= limit }
    })
    return { rows, targets, notes: [] }
  })
  const range = `${seeds[0]}-${seeds.at(-1)}`
  return joinFindings(
    parts,
    `traces: in virtual time, --seeds ${range}; the peer is the rule of the Cluster Autoscaler`,
  )
}

const withSpareCloud = (max: number): ClusterDefinition => ({
  services: [
    { name: 'squid', kind: 'per-cloud' },
    { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
    { name: 'worker', kind: 'scalable', max, slotsPerVm: 1 },
  ],
  clouds: [{ name: 'north', weight: 2 }, { name: 'south' }],
})
const JOBS = 20
/** They end at each step between two decisions. */
const BOOTS_MS = [240_000, 245_000, 250_000]

/** A new cloud when the first one turns out to be full only by refusing machines, which the driver `process` never does. */
export function refusalFindings(): Findings {
  const jobs = Array.from({ length: JOBS }, () => ({ submittedAt: 0, runMs: 3_600_000, slots: 1 }))
  const troubles = new Map([['north', { capacity: 12 }]])
  const secondsWith = (max: number, medianMs: number) => {
    const options = { boots: { medianMs, spread: 0, lost: 0 }, chance: () => 0.5, troubles }
    const definition = withSpareCloud(max)
    const scale = createFarmScaler(definition, createFarmClouds(definition, options))
    let askedAt = Number.POSITIVE_INFINITY
    runFarm(scalableServices(definition.services), jobs, options, (farm) => {
      const nextMs = scale(farm)
      if (farm.machines.some(({ cloud }) => cloud === 'south')) askedAt = Math.min(askedAt, farm.now)
      return nextMs
    })
    return (askedAt - medianMs) / 1000
  }
  // At its `max`, a service has to give up the refused machines before it can lack others.
  const times = [JOBS, 2 * JOBS].flatMap((max) => BOOTS_MS.map((medianMs) => secondsWith(max, medianMs)))
  return joinFindings(
    [timeFindings('first cloud refuses machines → worker in a new one, less boots', times, 150, 's')],
    'a cloud that refuses: the real decisions in virtual time',
  )
}
