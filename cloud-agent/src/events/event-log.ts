import { isRecord } from '@muster/protocol/encoding/json.ts'
import { checkStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { AgentEvent } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { MAX_MESSAGE_LENGTH } from '@muster/protocol/wire/common.ts'
import type { EventStore } from '../journal/journal.ts'

/** User-facing cluster events, persisted until the coordinator acknowledges them. */
export interface EventLog {
  add(event: Omit<AgentEvent, 'number'>): void
  /** The oldest unacknowledged events, up to the limit of one request. */
  pending(): readonly AgentEvent[]
  /** Marks all events up to this number as acknowledged. */
  confirm(number: number): void
}

/** Maximum number of events retained across all clusters. */
const MAX_RETAINED = 1000
const MAX_EVENTS_PER_REQUEST = 100
const MAX_DETAILS_LENGTH = 8000

const FORMAT = storedFormat('cloud-agent/journal/event', AgentEvent, {
  recovery: 'It is not delivered. The other events are not affected.',
})

/**
 * Loads the event log from the journal. An event that cannot be persisted is still delivered, as long as the agent
 * keeps running.
 *
 * @param now - epoch milliseconds, used as the first number in a new journal. The coordinator accepts only increasing
 * numbers, and this stays above those of a lost journal
 */
export function openEventLog(store: EventStore, onFault: (error: unknown) => void, now = 0): EventLog {
  let lastNumber = store.last() === 0 ? now : store.last()
  let events = store.all().flatMap(({ number, value }): AgentEvent[] => {
    try {
      return [checkStored(FORMAT, isRecord(value) ? { ...value, number } : value, `event ${number}`)]
    } catch (error) {
      // One lost notification must not keep the agent from running its clusters.
      onFault(error)
      return []
    }
  })
  const write = (change: () => void) => {
    try {
      change()
    } catch (error) {
      onFault(error)
    }
  }
  /** Events up to this number have been removed from the store. */
  let removedUpTo = 0
  const removeTo = (number: number) => {
    if (number <= removedUpTo) return
    removedUpTo = number
    events = events.filter((event) => event.number > number)
    write(() => store.removeTo(number))
  }
  const drop = (number: number) => {
    events = events.filter((event) => event.number !== number)
    write(() => store.remove(number))
  }
  return {
    add({ text, details, ...rest }) {
      lastNumber += 1
      const number = lastNumber
      // Keep the tail of the console output, where the cause of a failure usually is.
      const shortened = details === undefined ? {} : { details: details.slice(-MAX_DETAILS_LENGTH) }
      const event = { ...rest, text: text.slice(0, MAX_MESSAGE_LENGTH), ...shortened }
      events = [...events, { number, ...event }]
      write(() => store.add(number, event))
      if (events.length > MAX_RETAINED) drop(eventToDrop(events))
    },
    pending: () => events.slice(0, MAX_EVENTS_PER_REQUEST),
    confirm: removeTo,
  }
}

/** Picks the oldest event of the cluster with the most events, so that a noisy cluster cannot evict those of others. */
function eventToDrop(events: readonly AgentEvent[]): number {
  const [first = [], ...others] = Map.groupBy(events, ({ cluster }) => cluster).values()
  const largest = others.reduce((item, other) => (other.length > item.length ? other : item), first)
  return largest[0]?.number ?? 0
}
