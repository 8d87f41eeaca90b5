import type { CloudHistory, ClusterUse, UsagePoint } from '@muster/protocol/wire/clusters/usage.ts'
import { sumCosts } from './cost-sums.ts'

/** Cluster-wide machine counts, valid until the next point in the series. */
export interface UsageSample {
  /** Epoch milliseconds. */
  readonly at: number
  /** Undefined (unknown) while an agent with machines was unreachable. */
  readonly use: ClusterUse | undefined
}

/** A change of the desired count, with its reason. */
export interface Decision {
  readonly at: number
  readonly why: string
}

/** A cluster's usage over time, summed over its clouds, oldest first. */
export interface UsageSeries {
  readonly moments: readonly UsageSample[]
  readonly decisions: readonly Decision[]
}

/** The last reported usage of one cloud, and whether its agent is unreachable. */
interface CloudState {
  readonly use: ClusterUse | undefined
  readonly isUnreachable: boolean
}

/**
 * Merges the histories of a cluster's clouds into one series.
 *
 * @param from - start of the series in epoch milliseconds; earlier points are clamped to it
 */
export function usageSeries(history: readonly CloudHistory[], from: number): UsageSeries {
  const points = history
    .flatMap(({ cloud, points: cloudPoints }) =>
      cloudPoints.map((point) => ({ cloud, at: Math.max(from, Date.parse(point.at)), point })),
    )
    .toSorted((left, right) => left.at - right.at)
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

function nextState(previous: CloudState | undefined, { use }: UsagePoint): CloudState {
  return use === undefined ? { use: previous?.use, isUnreachable: true } : { use, isUnreachable: false }
}

function totalOf(clouds: readonly CloudState[]): ClusterUse | undefined {
  if (clouds.some(({ use, isUnreachable }) => isUnreachable && !isEmpty(use))) return undefined
  const uses = clouds.flatMap(({ use }) => use ?? [])
  const sum = (key: 'desired' | 'running' | 'draining') => uses.reduce((total, use) => total + use[key], 0)
  // Every cloud reports the cluster-wide demand, so take the maximum instead of the sum.
  const demands = uses.flatMap(({ demand }) => demand ?? [])
  const times = { seconds: 0, idleSeconds: 0, unpricedSeconds: 0 }
  return {
    ...(demands.length === 0 ? {} : { demand: Math.max(...demands) }),
    desired: sum('desired'),
    running: sum('running'),
    draining: sum('draining'),
    hourly: sumCosts(uses.map(({ hourly }) => ({ ...times, money: hourly }))).money,
  }
}

/** Whether a cloud has no machines. If so, an unreachable agent does not make the total unknown. */
function isEmpty(use: ClusterUse | undefined): boolean {
  return use === undefined || use.desired + use.running + use.draining === 0
}
