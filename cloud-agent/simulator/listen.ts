import type { MemberView } from '@muster/mesh/mesh.ts'
import { type MemberNews, memberNews } from '../src/clusters/member-news.ts'
import type { Ledger } from '../src/places/ledger.ts'
import type { Place } from '../src/places/place.ts'

/** What a simulated agent hears with. */
export interface Listener {
  readonly ledger: Ledger
  /** What a mesh tells it; without one, it hears each member at once. */
  readonly meshView: readonly MemberView[] | undefined
  /** It hears nobody. */
  readonly isCutOff: boolean
  isMember(place: Place): boolean
}

/** What a simulated agent learns of its machines now. */
export function listen(agent: Listener): MemberNews {
  const { ledger, meshView, isCutOff } = agent
  const places = [...ledger.places.values()]
  if (meshView !== undefined) return memberNews(meshView, places, ledger.silent, (service) => service === 'worker')
  const isUnheard = (place: Place) => place.phase === 'joined' && (isCutOff || !agent.isMember(place))
  return { news: [], unheard: places.filter(isUnheard).map(({ name }) => name), doubted: [] }
}
