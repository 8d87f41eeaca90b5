import {
  type AgentExchange,
  type ClusterReport,
  MAX_REPORTED_DAYS,
} from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { ClusterDayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'

/** The agent's full status, whether or not it has changed. */
export interface AgentStatus extends Omit<AgentExchange, 'catalog' | 'upload' | 'isEnabled' | 'waitMs'> {
  /** Whether launches are enabled, as last received from the coordinator. */
  readonly isEnabled: boolean
  readonly catalog: AgentExchange['catalog'] | undefined
  readonly upload?: AgentExchange['upload'] | undefined
}

/** The status that the coordinator has acknowledged, as JSON strings for comparison. */
export interface AcknowledgedStatus {
  readonly report: string
  readonly catalog: string
  readonly clusters: ReadonlyMap<string, string>
  /** Daily costs, keyed by cluster ID and day, separated by a space. */
  readonly costs: ReadonlyMap<string, string>
  /** The last signed deployment that was uploaded. */
  readonly upload: string
}

/** The baseline at startup and after a failed request. It causes the full status to be sent. */
export const NOTHING_ACKNOWLEDGED: AcknowledgedStatus = {
  report: '',
  catalog: '',
  clusters: new Map(),
  costs: new Map(),
  upload: '',
}

/** The next request, containing only what the coordinator has not acknowledged. */
export interface NextExchange {
  readonly body: Omit<AgentExchange, 'waitMs'>
  /** Whether the request contains changes. If so, it is sent as an immediate request rather than a long poll. */
  readonly hasChanged: boolean
  /** The new baseline once the request succeeds. */
  readonly acknowledged: AcknowledgedStatus
}

/**
 * Maximum JSON size of the cluster reports in one request. Together with catalog and events, it stays below the
 * coordinator's body limit.
 */
const MAX_REPORT_CHARS = 1_500_000

/** Diffs the current status against the acknowledged one. Reports that do not fit are left for the next request. */
export function nextExchange(status: AgentStatus, acknowledged: AcknowledgedStatus): NextExchange {
  const { report, catalog, events, received, isEnabled, keyrings = [], upload } = status
  if (upload !== undefined && upload.deployment !== acknowledged.upload) {
    // The coordinator has dropped all it received about this cluster, so everything is sent again afterwards.
    const access = withoutUndefined({ access: status.access })
    return {
      body: { report, clusters: [], events: [], received, isEnabled, keyrings, upload, ...access },
      hasChanged: true,
      acknowledged: { ...NOTHING_ACKNOWLEDGED, catalog: acknowledged.catalog, upload: upload.deployment },
    }
  }
  const reportJson = JSON.stringify(report)
  const catalogJson = catalog === undefined ? acknowledged.catalog : JSON.stringify(catalog)
  const { clusters, baseline } = changedReports(status.clusters, acknowledged.clusters)
  const costs = changedDays(status.costs ?? [], acknowledged.costs)
  const hasNewCatalog = catalog !== undefined && catalogJson !== acknowledged.catalog
  return {
    body: {
      report,
      ...(hasNewCatalog ? { catalog } : {}),
      clusters,
      events,
      received,
      isEnabled,
      ...(costs.days.length === 0 ? {} : { costs: costs.days }),
      ...(keyrings.length === 0 ? {} : { keyrings }),
      ...withoutUndefined({ access: status.access }),
    },
    hasChanged:
      hasNewCatalog ||
      [clusters, costs.days, events].some(({ length }) => length > 0) ||
      reportJson !== acknowledged.report,
    acknowledged: {
      ...acknowledged,
      report: reportJson,
      catalog: catalogJson,
      clusters: baseline,
      costs: costs.baseline,
    },
  }
}

/** Returns the changed reports that fit (at least one), and the baseline after they are acknowledged. */
function changedReports(reports: readonly ClusterReport[], acknowledged: AcknowledgedStatus['clusters']) {
  const clusters: ClusterReport[] = []
  const baseline = new Map<string, string>()
  let charsLeft = MAX_REPORT_CHARS
  for (const report of reports) {
    const [text, before] = [JSON.stringify(report), acknowledged.get(report.cluster)]
    const fits = clusters.length === 0 || text.length <= charsLeft
    if (text !== before && fits) {
      clusters.push(report)
      charsLeft -= text.length
    }
    const latest = fits ? text : before
    if (latest !== undefined) baseline.set(report.cluster, latest)
  }
  return { clusters, baseline }
}

/** Returns the changed daily costs that fit, and the baseline after they are acknowledged. */
function changedDays(all: readonly ClusterDayCosts[], acknowledged: AcknowledgedStatus['costs']) {
  const texts = all.map((item) => ({
    costs: item,
    key: `${item.cluster} ${item.day}`,
    text: JSON.stringify(item.services),
  }))
  const changedCosts = texts.filter(({ key, text }) => acknowledged.get(key) !== text)
  const sent = new Set(changedCosts.slice(0, MAX_REPORTED_DAYS))
  const baseline = texts.flatMap((item) => {
    const text = sent.has(item) ? item.text : acknowledged.get(item.key)
    return text === undefined ? [] : [[item.key, text] as const]
  })
  return { days: Array.from(sent, ({ costs }) => costs), baseline: new Map(baseline) }
}
