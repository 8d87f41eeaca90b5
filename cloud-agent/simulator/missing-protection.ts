import type { LedgerEvent } from '../src/places/ledger.ts'
import type { SimulatedCloud } from './simulated-cloud.ts'

/**
 * A protection that is taken out, to see that the simulation needs it: `journal` the newest changes are lost when the
 * agent dies · `lock` repeating a request makes a second machine · `by-id` what no list has counts as gone · `alarm` the
 * agent does not notice that it hears nobody · `drain` machines that are to leave do not end their jobs · `token` any machine
 * that shows the name of a place may join · `first-list` an agent without its journal takes the cloud for empty until it has a
 * list · `rival` the agent goes on though another one uses its key
 */
export type MissingProtection = 'journal' | 'lock' | 'by-id' | 'alarm' | 'drain' | 'token' | 'first-list' | 'rival'

/** What an agent without a protection makes of an event. */
export function misunderstand(
  event: LedgerEvent,
  without: MissingProtection | undefined,
  cloud: SimulatedCloud,
  now: number,
): LedgerEvent {
  if (without === 'rival' && event.type === 'rival') return { type: 'rival', isThere: false }
  if (without === 'alarm' && event.type === 'silence') {
    return { type: 'silence', silent: new Map([...event.silent].slice(0, 3)), doubted: new Map() }
  }
  if (without !== 'by-id' || event.type !== 'place' || event.news.event.type !== 'seen') return event
  const { instance } = event.news.event
  const isListed = cloud.list(now).some(({ id }) => id === instance.id)
  const gone = { type: 'confirmed-gone', instance: instance.id } as const
  return isListed ? event : { type: 'place', news: { ...event.news, event: gone } }
}
