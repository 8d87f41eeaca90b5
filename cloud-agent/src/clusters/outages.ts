import type { Mesh } from '@muster/mesh/mesh.ts'
import type { MachineReport } from '@muster/protocol/wire/deployments.ts'
import { isWorking, type Place } from '../places/place.ts'
import type { Silence } from '../places/silence.ts'

/** What is known of the machines of one cluster besides their places. */
export interface OutageFacts {
  readonly silent: Pick<Silence, 'has'>
  /** Undefined while this agent takes no part in the cluster. */
  readonly mesh: Pick<Mesh, 'resolve'> | undefined
  contextOf(place: string): MachineReport['context']
}

/** What the owner of a cluster is told about one machine. */
export interface OutageNews {
  readonly place: Place
  readonly text: string
  readonly isTrouble: boolean
}

/** Connections break, and programs start again. */
const PATIENCE_MS = 60_000

/** Why a machine that has joined does not do its work, in words for people; undefined when it does. */
export function outageOf(place: Place, { silent, mesh, contextOf }: OutageFacts): string | undefined {
  if (silent.has(place.name)) return 'it does not answer'
  // Its context may not have started the service yet.
  if (!isWorking(place) || contextOf(place.name)?.state === 'applying') return undefined
  const own = mesh?.resolve(place.slot.service).find(({ owner }) => owner === place.peer)
  return own?.health === 'failing' ? 'its service does not pass its probe' : undefined
}

/**
 * Notices machines that do not work for a minute, and when they do again.
 *
 * @returns a function that takes all places and the time in epoch milliseconds, and gives what is new
 */
export function createOutageWatch() {
  let known = new Map<string, { readonly since: number; readonly told: string | undefined }>()
  return (places: Iterable<Place>, outageAt: (place: Place) => string | undefined, now: number) => {
    const before = known
    known = new Map()
    return [...places].filter(isWorking).flatMap((place): readonly OutageNews[] => {
      const outage = outageAt(place)
      const { since, told } = before.get(place.name) ?? { since: now, told: undefined }
      if (outage === undefined) return told === undefined ? [] : [{ place, text: 'works again', isTrouble: false }]
      const isNews = outage !== told && now - since >= PATIENCE_MS
      known.set(place.name, { since, told: isNews ? outage : told })
      return isNews ? [{ place, text: `does not work: ${outage}`, isTrouble: true }] : []
    })
  }
}
