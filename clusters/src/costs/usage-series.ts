import type { CloudHistory, ClusterUse, UsagePoint } from '@muster/protocol/wire/usage.ts'
import { sumCosts } from './cost-sums.ts'

/** What a whole cluster has and wants, until the next moment. */
export interface UsageMoment {
  /** Epoch milliseconds. */
  readonly at: number
  /** Undefined while an agent with machines was silent: then nobody knows. */
  readonly use: ClusterUse | undefined
}

/** Another number of machines was wanted. */
export interface Decision {
  readonly at: number
  readonly why: string
}

/** The clouds of a cluster together, oldest first. */
export interface UsageSeries {
  readonly moments: readonly UsageMoment[]
  readonly decisions: readonly Decision[]
}

/** What is known of one cloud: what it has told last, and whether it still speaks. */
interface CloudState {
  readonly use: ClusterUse | undefined
  readonly isSilent: boolean
}

/** Adds the clouds of a cluster. @param from - epoch milliseconds; what was before is shown as it was then */
export function usageSeries(history: readonly CloudHistory[], from: number): UsageSeries {
  const points = history
    .flatMap(({ cloud, points: own }) =>
      own.map((point) => ({ cloud, at: Math.max(from, Date.parse(point.at)), point })),
    )
    .toSorted((one, other) => one.at - other.at)
  const states = new Map<string, CloudState>()
  const totals = new Map<number, ClusterUse | undefined>()
  for (const { cloud, at, point } of points) {
    states.set(cloud, nextState(states.get(cloud), point))
    totals.set(at, totalOf([...states.values()]))
  }
  return {
    moments: Array.from(totals, ([at, use]) => ({ at, use })),
    decisions: points.flatMap(({ cloud, at, point: { why } }) =>
      why === undefined || at === from ? [] : [{ at, why: `${cloud}: ${why}` }],
    ),
  }
}

function nextState(before: CloudState | undefined, { use }: UsagePoint): CloudState {
  return use === undefined ? { use: before?.use, isSilent: true } : { use, isSilent: false }
}

function totalOf(clouds: readonly CloudState[]): ClusterUse | undefined {
  if (clouds.some(({ use, isSilent }) => isSilent && !isEmpty(use))) return undefined
  const uses = clouds.flatMap(({ use }) => use ?? [])
  const sum = (key: 'wanted' | 'running' | 'draining') => uses.reduce((total, use) => total + use[key], 0)
  // Each cloud is told what waits in the whole cluster.
  const demands = uses.flatMap(({ demand }) => demand ?? [])
  const times = { seconds: 0, idleSeconds: 0, unpricedSeconds: 0 }
  return {
    ...(demands.length === 0 ? {} : { demand: Math.max(...demands) }),
    wanted: sum('wanted'),
    running: sum('running'),
    draining: sum('draining'),
    hourly: sumCosts(uses.map(({ hourly }) => ({ ...times, money: hourly }))).money,
  }
}

/** A cloud without machines may be silent for ever. */
function isEmpty(use: ClusterUse | undefined): boolean {
  return use === undefined || use.wanted + use.running + use.draining === 0
}
