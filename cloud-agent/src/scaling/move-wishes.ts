import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { MoveAnswer, MoveWish } from '@muster/protocol/wire/assignments.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import { type Static, Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'
import { isServing, type Place } from '../places/place.ts'

/** Which workers have asked to be moved, as far as the agent lets them. Outlives the agent. */
export interface MoveWishes {
  /** Names of the places whose wish counts. */
  of(cluster: string): ReadonlySet<string>
  /**
   * Takes what a machine says with each of its questions.
   *
   * @returns the text of an event; undefined when nothing is new
   */
  hear(place: Place, wish: MoveWish | undefined, facts: WishFacts): string | undefined
  /** Whether the wish of a machine counts; undefined when it has none. */
  answerTo(place: Place, service: ClusterService | undefined): MoveAnswer | undefined
  forget(cluster: string): void
}

/** What the answer to a wish depends on. */
export interface WishFacts {
  /** Of the machine. */
  service(): ClusterService | undefined
  /** Of its cluster. */
  places(): readonly Place[]
  readonly now: number
}

const Wish = Type.Object({
  place: Type.String(),
  /** How often the machine has begun to ask. */
  times: Type.Integer(),
  /** `deferred` too many have asked lately · `refused` for good */
  state: Type.Union([
    Type.Literal('accepted'),
    Type.Literal('deferred'),
    Type.Literal('withdrawn'),
    Type.Literal('refused'),
  ]),
})
type Wish = Static<typeof Wish>
const Known = Type.Object({
  wishes: Type.Array(Wish),
  /** Those of the last day, also of machines that are gone. */
  accepted: Type.Array(Type.Object({ service: Type.String(), at: Type.Number() })),
})
type Known = Static<typeof Known>

const FACT = 'moves '
const NOTHING: Known = { wishes: [], accepted: [] }
const DAY_MS = 86_400_000
/** Of one machine: each wish may start a replacement, also one that is withdrawn. */
const MOST_TIMES = 3
/** Of a service in a day, or as many as it has machines here: a broken context may have every new machine ask. */
const LEAST_A_DAY = 5
const WHY_DEFERRED = 'too many workers of its service have asked in this cloud within a day'

export function openMoveWishes(journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>): MoveWishes {
  const read = (name: string) => decodeJson(Known, JSON.stringify(journal.factOf(name))) ?? NOTHING
  const known = new Map(journal.factNames(FACT).map((name) => [name, read(name)]))
  const knownOf = (cluster: string) => known.get(FACT + cluster) ?? NOTHING
  return {
    of: (cluster) =>
      new Set(knownOf(cluster).wishes.flatMap(({ place, state }) => (state === 'accepted' ? place : []))),
    hear(place, wish, facts) {
      const { wishes, accepted } = knownOf(place.cluster)
      const before = wishes.find((one) => one.place === place.name)
      if (place.phase !== 'joined' || !mayChange(before, wish)) return undefined
      const { service } = place.slot
      const places = facts.places()
      const lately = accepted.filter(({ at }) => facts.now - at < DAY_MS)
      const { text, ...next } = judge(before, wish, {
        service: facts.service(),
        accepted: lately.filter((one) => one.service === service).length,
        machines: places.filter((one) => one.slot.service === service && isServing(one)).length,
      })
      if (next.state === before?.state) return undefined
      const others = wishes.filter((one) => one !== before && places.some(({ name }) => name === one.place))
      const after = {
        wishes: [...others, { place: place.name, ...next }],
        accepted: next.state === 'accepted' ? [...lately, { service, at: facts.now }] : lately,
      }
      known.set(FACT + place.cluster, after)
      journal.saveFact(FACT + place.cluster, after)
      return text
    },
    answerTo(place, service) {
      const { state = 'withdrawn', times = 0 } =
        knownOf(place.cluster).wishes.find((one) => one.place === place.name) ?? {}
      if (state === 'withdrawn') return undefined
      const why = { accepted: undefined, deferred: WHY_DEFERRED, refused: whyRefused(service, times) }[state]
      return why === undefined ? { state } : { state, why }
    },
    forget(cluster) {
      if (known.delete(FACT + cluster)) journal.removeFact(FACT + cluster)
    },
  }
}

function mayChange(before: Wish | undefined, wish: MoveWish | undefined): boolean {
  const { state = 'withdrawn' } = before ?? {}
  return state === 'deferred' || state === (wish === undefined ? 'accepted' : 'withdrawn')
}

function judge(
  before: Wish | undefined,
  wish: MoveWish | undefined,
  {
    service,
    accepted,
    machines,
  }: Record<'accepted' | 'machines', number> & { readonly service: ClusterService | undefined },
): Omit<Wish, 'place'> & { readonly text: string } {
  const former = before?.times ?? 0
  if (wish === undefined) return { times: former, state: 'withdrawn', text: 'no longer asks to be moved' }
  const times = before?.state === 'deferred' ? former : former + 1
  const asks = `asks to be moved${wish.reason ? ` ("${printable(wish.reason)}")` : ''}`
  const refusal = whyRefused(service, times)
  if (refusal !== undefined) return { times, state: 'refused', text: `${asks}, which is refused: ${refusal}` }
  if (accepted < Math.max(LEAST_A_DAY, machines)) return { times, state: 'accepted', text: asks }
  const text = `${asks}, and has to wait: its service has asked ${accepted} times here within a day. See what makes them ask`
  return { times, state: 'deferred', text }
}

function whyRefused(service: ClusterService | undefined, times: number): string | undefined {
  if (service?.kind !== 'scalable') return 'it is not a worker'
  if (service.vacuum === true) return 'a pilot that is to go switches itself off'
  return times > MOST_TIMES ? `it has withdrawn ${MOST_TIMES} such requests` : undefined
}
