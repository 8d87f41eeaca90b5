import {
  type AgentExchange,
  type ClusterReport,
  MAX_REPORTED_DAYS,
} from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { ClusterDayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'

/** The agent's full status, whether or not it has changed. */
export interface AgentStatus extends Omit<AgentExchange, 'catalog' | 'isEnabled' | 'waitMs'> {
  /** The switch position last received from the coordinator. */
  readonly isEnabled: boolean
  readonly catalog: AgentExchange['catalog'] | undefined
}

/** The status that the coordinator has acknowledged, as JSON strings for comparison. */
export interface Confirmed {
  readonly report: string
  readonly catalog: string
  readonly clusters: ReadonlyMap<string, string>
  /** Keyed by `CLUSTER DAY`. */
  readonly costs: ReadonlyMap<string, string>
  /** Amendments and failovers. */
  readonly changes: string
}

/** The baseline at startup and after a failed request. It causes the full status to be sent. */
export const NOTHING_CONFIRMED: Confirmed = {
  report: '',
  catalog: '',
  clusters: new Map(),
  costs: new Map(),
  changes: '',
}

/** The next request, containing only what the coordinator has not acknowledged. */
export interface NextExchange {
  readonly body: Omit<AgentExchange, 'waitMs'>
  /** Whether the request contains changes. If so, it is sent as an immediate request rather than a long poll. */
  readonly hasChanged: boolean
  /** The new baseline once the request succeeds. */
  readonly confirmed: Confirmed
}

/**
 * Maximum JSON size of the cluster reports in one request. Together with catalog and events, it stays below the
 * coordinator's body limit.
 */
const MAX_REPORT_CHARS = 1_500_000

/** Diffs the current status against the acknowledged one. Reports that do not fit are left for the next request. */
export function nextExchange(status: AgentStatus, confirmed: Confirmed): NextExchange {
  const { report, catalog, events, received, isEnabled, keyrings = [], amendments = [], failovers = [] } = status
  const reported = JSON.stringify(report)
  const catalogJson = catalog === undefined ? confirmed.catalog : JSON.stringify(catalog)
  const { clusters, known } = changedReports(status.clusters, confirmed.clusters)
  const costs = changedDays(status.costs ?? [], confirmed.costs)
  const changes = [...amendments, ...failovers.map(({ failover }) => failover.signature)].join(' ')
  const hasChanges = changes !== '' && changes !== confirmed.changes
  const hasCatalog = catalog !== undefined && catalogJson !== confirmed.catalog
  return {
    body: {
      report,
      ...(hasCatalog ? { catalog } : {}),
      clusters,
      events,
      received,
      isEnabled,
      ...(costs.days.length === 0 ? {} : { costs: costs.days }),
      ...(hasChanges ? { amendments, failovers } : {}),
      ...(keyrings.length === 0 ? {} : { keyrings }),
      ...withoutUndefined({ access: status.access, owner: status.owner }),
    },
    hasChanged:
      hasCatalog ||
      hasChanges ||
      [clusters, costs.days, events].some(({ length }) => length > 0) ||
      reported !== confirmed.report,
    confirmed: { report: reported, catalog: catalogJson, clusters: known, costs: costs.known, changes },
  }
}

/** Returns the changed reports that fit (at least one), and the baseline after they are acknowledged. */
function changedReports(reports: readonly ClusterReport[], confirmed: Confirmed['clusters']) {
  const clusters: ClusterReport[] = []
  const known = new Map<string, string>()
  let charsLeft = MAX_REPORT_CHARS
  for (const report of reports) {
    const [text, before] = [JSON.stringify(report), confirmed.get(report.cluster)]
    const isFitting = clusters.length === 0 || text.length <= charsLeft
    if (text !== before && isFitting) {
      clusters.push(report)
      charsLeft -= text.length
    }
    const latest = isFitting ? text : before
    if (latest !== undefined) known.set(report.cluster, latest)
  }
  return { clusters, known }
}

/** Returns the changed daily costs that fit, and the baseline after they are acknowledged. */
function changedDays(all: readonly ClusterDayCosts[], confirmed: Confirmed['costs']) {
  const texts = all.map((item) => ({
    costs: item,
    key: `${item.cluster} ${item.day}`,
    text: JSON.stringify(item.services),
  }))
  const changed = texts.filter(({ key, text }) => confirmed.get(key) !== text)
  const sent = new Set(changed.slice(0, MAX_REPORTED_DAYS))
  const known = texts.flatMap((item) => {
    const text = sent.has(item) ? item.text : confirmed.get(item.key)
    return text === undefined ? [] : [[item.key, text] as const]
  })
  return { days: Array.from(sent, ({ costs }) => costs), known: new Map(known) }
}
