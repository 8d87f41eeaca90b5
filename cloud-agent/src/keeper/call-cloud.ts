import { Secret } from '@muster/protocol/secret.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Cloud, CreateOrder, Reservation } from '../cloud/cloud.ts'
import { CloudError } from '../cloud/cloud-error.ts'
import type { Journal } from '../journal/journal.ts'
import { chooseInstance } from '../places/compare-list.ts'
import type { PlaceEffect, PlaceEvent } from '../places/next-place.ts'
import type { Place } from '../places/place.ts'

/** What an instance is made of. */
export interface MachineRequest {
  readonly flavor: string
  readonly image: string
  /** Holds a join token. */
  readonly userData: Secret
  readonly isPublic: boolean
  readonly isSpot: boolean
}

/** What calls need. */
export interface CallDeps {
  readonly cloud: Cloud
  readonly journal: Pick<Journal, 'requestOf' | 'saveRequest'>
  readonly log: Log
  /** The mark of this agent on its instances. */
  readonly agent: string
  /** Draws a join token and writes the user-data. Called once for each place. */
  requestFor(place: Place): Promise<MachineRequest>
  /** Writes down what the driver has made before an instance. @throws when that is not on disk */
  reserve(place: Place, reservation: Reservation): void
}

type CloudEffect = Exclude<PlaceEffect, 'drain' | 'resume' | 'read-console'>

/**
 * Asks the cloud for one step of a place.
 *
 * @returns what the cloud answered; undefined when a question got no answer, which is asked again later
 */
export async function callCloud(
  deps: CallDeps,
  place: Place,
  effect: CloudEffect,
  signal: AbortSignal,
): Promise<PlaceEvent | undefined> {
  try {
    return await perform(deps, place, effect, signal)
  } catch (error) {
    signal.throwIfAborted()
    deps.log.warn({ place: place.name, step: effect, error }, 'a request to the cloud has failed')
    if (effect === 'create') return failedCreate(error)
    return effect === 'remove' || effect === 'release' ? { type: 'not-ended' } : undefined
  }
}

async function perform(deps: CallDeps, place: Place, effect: CloudEffect, signal: AbortSignal): Promise<PlaceEvent> {
  const { cloud, agent } = deps
  const mark = { name: place.name, agent }
  switch (effect) {
    case 'create':
      return { type: 'created', instance: await cloud.create(await orderFor(deps, place), signal) }
    case 'find': {
      const found = chooseInstance(place, await cloud.find(mark, place.reservation, signal))
      return found === undefined ? { type: 'not-found' } : { type: 'seen', instance: found }
    }
    case 'remove':
      await cloud.remove(place.instance ?? '', signal)
      return look(cloud, place, signal)
    case 'look':
      return look(cloud, place, signal)
    case 'release':
      await cloud.release(mark, place.reservation, signal)
      return { type: 'released' }
  }
}

async function look(cloud: Cloud, { instance = '' }: Place, signal: AbortSignal): Promise<PlaceEvent> {
  const found = await cloud.look(instance, signal)
  return found === undefined ? { type: 'confirmed-gone', instance } : { type: 'seen', instance: found }
}

/** The journalled request; a new one is on disk before the cloud sees it. */
async function orderFor(deps: CallDeps, place: Place): Promise<CreateOrder> {
  const saved = deps.journal.requestOf(place.name)
  const request = saved === undefined ? await deps.requestFor(place) : decodeRequest(saved)
  if (saved === undefined) deps.journal.saveRequest(place.name, encodeRequest(request))
  return {
    ...request,
    mark: { name: place.name, agent: deps.agent },
    reservation: place.reservation,
    reserve: async (reservation) => deps.reserve(place, reservation),
  }
}

function encodeRequest({ userData, ...rest }: MachineRequest): string {
  return JSON.stringify({ ...rest, userData: userData.reveal() })
}

function decodeRequest(text: string): MachineRequest {
  const { userData, ...rest } = JSON.parse(text) as Omit<MachineRequest, 'userData'> & { readonly userData: string }
  return { ...rest, userData: new Secret(userData) }
}

function failedCreate(error: unknown): PlaceEvent {
  // A name that is taken is taken by an earlier request for this very place: it is looked for.
  const isOpen = !(error instanceof CloudError) || error.code === 'ambiguous' || error.code === 'conflict'
  return isOpen ? { type: 'unanswered' } : { type: 'refused', failure: { code: error.code, words: error.message } }
}
