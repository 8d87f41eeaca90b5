import { AgentEvent } from '@muster/protocol/wire/cloud-agents.ts'
import { Value } from 'typebox/value'
import type { EventStore } from '../journal/journal.ts'

/** Events for people, on disk until the coordinator has them. */
export interface EventBook {
  add(event: Omit<AgentEvent, 'number'>): void
  /** In order; as many as one exchange carries. */
  pending(): readonly AgentEvent[]
  /** The coordinator has all up to this number. */
  confirm(number: number): void
  /**
   * The newest of a cluster above a number, for an owner who asks the agent itself: also those that were told since the
   * start.
   */
  ofCluster(cluster: string, after: number): readonly AgentEvent[]
}

/** Kept at most, of all clusters. */
const MAX_KEPT = 1000
const MAX_SENT = 100
const MAX_WORDS = 1000
const MAX_DETAILS = 8000

/**
 * The book in the journal. An event that cannot be written is told all the same while the agent runs.
 *
 * @param now - epoch milliseconds, the first number of a new journal. The coordinator takes higher ones only, an earlier
 * journal may have been lost, and no agent tells an event in each millisecond
 */
export function openEventBook(store: EventStore, onFault: (error: unknown) => void, now = 0): EventBook {
  let last = store.last() === 0 ? now : store.last()
  let events = store.all().flatMap(({ number, value }): AgentEvent[] => {
    const event = { ...(value as Omit<AgentEvent, 'number'>), number }
    return Value.Check(AgentEvent, event) ? [event] : []
  })
  const write = (change: () => void) => {
    try {
      change()
    } catch (error) {
      onFault(error)
    }
  }
  /** The store has none up to this number. */
  let removed = 0
  const removeTo = (number: number) => {
    if (number <= removed) return
    removed = number
    write(() => store.removeTo(number))
  }
  const drop = (number: number) => {
    events = events.filter((event) => event.number !== number)
    write(() => store.remove(number))
  }
  return {
    add({ text, details, ...rest }) {
      last += 1
      const number = last
      // The end of a console says why it ended.
      const shortened = details === undefined ? {} : { details: details.slice(-MAX_DETAILS) }
      const event = { ...rest, text: text.slice(0, MAX_WORDS), ...shortened }
      events = [...events, { number, ...event }]
      write(() => store.add(number, event))
      if (events.length > MAX_KEPT) drop(leastMissed(events))
    },
    pending: () => events.filter((event) => event.number > removed).slice(0, MAX_SENT),
    confirm: removeTo,
    ofCluster: (cluster, after) => events.filter((event) => event.cluster === cluster && event.number > after),
  }
}

/** The oldest event of the cluster that has the most: a noisy one cannot drive out what others have to know. */
function leastMissed(events: readonly AgentEvent[]): number {
  const [first = [], ...others] = Map.groupBy(events, ({ cluster }) => cluster).values()
  const most = others.reduce((one, other) => (other.length > one.length ? other : one), first)
  return most[0]?.number ?? 0
}
