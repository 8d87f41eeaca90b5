import { type AgentExchange, type ClusterReport, MAX_TOLD_DAYS } from '@muster/protocol/wire/cloud-agents.ts'
import type { ClusterDayCosts } from '@muster/protocol/wire/costs.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'

/** All that an agent has to tell, changed or not. */
export interface AgentNews extends Omit<AgentExchange, 'offer' | 'isEnabled' | 'waitMs'> {
  /** As the coordinator has said last. */
  readonly isEnabled: boolean
  readonly offer: AgentExchange['offer'] | undefined
}

/** What the coordinator has confirmed, as JSON. */
export interface Confirmed {
  readonly report: string
  readonly offer: string
  readonly clusters: ReadonlyMap<string, string>
  /** By `CLUSTER DAY`. */
  readonly costs: ReadonlyMap<string, string>
  /** Amendments and hand-overs. */
  readonly changes: string
}

/** The coordinator knows nothing, or nobody knows what it knows. */
export const NOTHING_CONFIRMED: Confirmed = {
  report: '',
  offer: '',
  clusters: new Map(),
  costs: new Map(),
  changes: '',
}

/** The next request, without what the coordinator knows. */
export interface NextExchange {
  readonly body: Omit<AgentExchange, 'waitMs'>
  /** Whether it says anything new: then its answer is not waited for. */
  readonly isNews: boolean
  /** What is confirmed once it was answered. */
  readonly confirmed: Confirmed
}

/** Longest reports in one request, as JSON: with offer and events they stay below what the coordinator takes. */
const MAX_REPORT_CHARS = 1_500_000

/** Compares what there is to tell with what was confirmed. Reports that do not fit come with the next request. */
export function nextExchange(news: AgentNews, confirmed: Confirmed): NextExchange {
  const { report, offer, events, holding, isEnabled, keyrings = [], amendments = [], handOvers = [] } = news
  const reported = JSON.stringify(report)
  const offered = offer === undefined ? confirmed.offer : JSON.stringify(offer)
  const { clusters, known } = changedReports(news.clusters, confirmed.clusters)
  const costs = changedDays(news.costs ?? [], confirmed.costs)
  const changes = [...amendments, ...handOvers.map(({ handOver }) => handOver.signature)].join(' ')
  const hasChanges = changes !== '' && changes !== confirmed.changes
  const hasOffer = offer !== undefined && offered !== confirmed.offer
  return {
    body: {
      report,
      ...(hasOffer ? { offer } : {}),
      ...{ clusters, events, holding, isEnabled },
      ...(costs.days.length === 0 ? {} : { costs: costs.days }),
      ...(hasChanges ? { amendments, handOvers } : {}),
      ...(keyrings.length === 0 ? {} : { keyrings }),
      ...withoutUndefined({ access: news.access, owner: news.owner }),
    },
    isNews:
      hasOffer ||
      hasChanges ||
      [clusters, costs.days, events].some(({ length }) => length > 0) ||
      reported !== confirmed.report,
    confirmed: { report: reported, offer: offered, clusters: known, costs: costs.known, changes },
  }
}

/** The changed reports that fit, one at least, and what is known of all clusters once these were told. */
function changedReports(reports: readonly ClusterReport[], confirmed: Confirmed['clusters']) {
  const clusters: ClusterReport[] = []
  const known = new Map<string, string>()
  let room = MAX_REPORT_CHARS
  for (const report of reports) {
    const [text, before] = [JSON.stringify(report), confirmed.get(report.cluster)]
    const isFitting = clusters.length === 0 || text.length <= room
    if (text !== before && isFitting) {
      clusters.push(report)
      room -= text.length
    }
    const latest = isFitting ? text : before
    if (latest !== undefined) known.set(report.cluster, latest)
  }
  return { clusters, known }
}

/** The changed days that fit, and what is known once they were told. */
function changedDays(all: readonly ClusterDayCosts[], confirmed: Confirmed['costs']) {
  const texts = all.map((one) => ({ one, key: `${one.cluster} ${one.day}`, text: JSON.stringify(one.services) }))
  const changed = texts.filter(({ key, text }) => confirmed.get(key) !== text)
  const told = new Set(changed.slice(0, MAX_TOLD_DAYS))
  const known = texts.flatMap((item) => {
    const text = told.has(item) ? item.text : confirmed.get(item.key)
    return text === undefined ? [] : [[item.key, text] as const]
  })
  return { days: Array.from(told, ({ one }) => one), known: new Map(known) }
}
