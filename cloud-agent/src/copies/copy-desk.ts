import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { machineName } from '@muster/clusters/definition/slots.ts'
import { MeshError } from '@muster/mesh/fault.ts'
import type { MeshNode } from '@muster/mesh/mesh.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters.ts'
import { type KeepAnswer, KeepQuestion, type KeptCopy, PIECE_BYTES } from '@muster/protocol/wire/kept-copies.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { createRateLimit } from '@muster/runtime/async/token-bucket.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventBook } from '../exchange/event-book.ts'
import { colleaguesOf } from '../owner/colleagues.ts'
import { type CopyStore, openCopyStore } from './copy-store.ts'
import { findNewest } from './find-newest.ts'

/** Keeps copies of folders for the machines of clusters, and gives them to those that come after. */
export interface CopyDesk {
  /** Answers a machine with such folders, or the agent of another cloud. @throws {MeshError} refused, malformed */
  answer(node: MeshNode, request: Uint8Array, peer: string, signal: AbortSignal): Promise<Uint8Array>
}

/** What the desk needs. */
export interface CopyDeskDeps {
  readonly clock: Clock
  readonly log: Log
  readonly events: Pick<EventBook, 'add'>
  deploymentOf(cluster: string): Deployment | undefined
  /** Folder of a cluster, which goes with it. */
  folderOf(cluster: string): string
}

/** Who asks, as its certificate says. */
interface Asker {
  readonly deployment: Deployment
  /** Undefined for the agent of another cloud. */
  readonly slot: ClusterSlot | undefined
}

type StoreQuestion = Extract<KeepQuestion, { readonly type: 'store' }>
type NewestCopy = Extract<KeepAnswer, { readonly type: 'newest' }>

interface PlaceQuestion {
  readonly deployment: Deployment
  readonly slot: ClusterSlot
  readonly except: readonly string[]
}

/** After it, a machine begins without the copies that silent agents may have. */
const SEARCH_LIMIT_MS = 5 * 60_000
/** Places of one cluster; each has two copies. */
const MAX_PLACES = 16
/** Machines must not fill the log of their cluster. */
const TELL_RATE = { perSecond: 1 / 60, burst: 10 } as const

/** The desk, with its copies on disk. */
export function createCopyDesk(deps: CopyDeskDeps): CopyDesk {
  const { clock, log } = deps
  const stores = new Map<string, CopyStore>()
  /** Since when a machine looks for copies. */
  const searches = new Map<string, number>()
  const inTurn = createMutex()
  const mayTell = createRateLimit(clock, TELL_RATE)

  const copiesFolder = ({ cluster }: Deployment) => join(deps.folderOf(cluster), 'copies')

  const storeOf = (deployment: Deployment, slot: ClusterSlot): CopyStore => {
    const folder = join(copiesFolder(deployment), placeKey(deployment, slot))
    const store = stores.get(folder) ?? openCopyStore(folder)
    stores.set(folder, store)
    return store
  }

  const tell = ({ cluster }: Deployment, slot: ClusterSlot, text: string, isTrouble: boolean) => {
    if (!mayTell()) return
    deps.events.add({ cluster, at: isoTime(clock.now()), machine: machineName(slot), text, isTrouble })
  }

  /** Copies that are whole and can be used; the owner hears of damaged ones. */
  const usableCopies = async ({ deployment, slot, except }: PlaceQuestion): Promise<readonly KeptCopy[]> => {
    const store = storeOf(deployment, slot)
    const damaged = await inTurn(store.removeDamaged)
    for (const { takenAt } of damaged) {
      log.error({ cluster: deployment.cluster, slot, takenAt }, 'a copy of kept folders is damaged, and was removed')
      tell(deployment, slot, `the copy of its folders from ${takenAt} was damaged on the disk of the agent`, true)
    }
    return (await store.copies()).filter(({ digest }) => !except.includes(digest))
  }

  const newestHere = async (question: PlaceQuestion): Promise<NewestCopy> => {
    const [copy] = await usableCopies(question)
    return { type: 'newest', ...(copy === undefined ? {} : { copy }), isWaiting: false }
  }

  /** For the machine that has the place now. */
  const newestFor = async (question: PlaceQuestion, node: MeshNode, signal: AbortSignal): Promise<NewestCopy> => {
    const { deployment, slot } = question
    const [local] = await usableCopies(question)
    const { copy, sealed, silent } = await findNewest({ ...question, local, node }, clock, signal)
    const key = `${deployment.cluster} ${placeKey(deployment, slot)} ${slot.generation}`
    const since = searches.get(key) ?? clock.now()
    searches.set(key, since)
    if (copy === undefined) {
      const isWaiting = slot.generation > 1 && silent.length > 0 && clock.now() - since < SEARCH_LIMIT_MS
      if (!isWaiting && silent.length > 0 && slot.generation > 1) {
        const text = `begins with empty folders: there is no copy here, and the agent of ${silent.join(', ')} is silent`
        tell(deployment, slot, text, true)
      }
      return { type: 'newest', isWaiting }
    }
    // It has lost its notes: its folders are newer than any copy.
    if (copy.slot.generation >= slot.generation) return { type: 'newest', isWaiting: false }
    if (sealed !== undefined) await inTurn(() => addWhole(storeOf(deployment, slot), copy, sealed))
    return { type: 'newest', copy, isWaiting: false }
  }

  const store = async (deployment: Deployment, question: StoreQuestion): Promise<KeepAnswer> => {
    const { copy, offset, piece } = question
    const { slot } = copy
    const place = storeOf(deployment, slot)
    const [newest] = await place.copies()
    if (newest !== undefined && newest.slot.generation > slot.generation) throw refused('The machine was replaced')
    if (newest === undefined) await requireRoom(copiesFolder(deployment), placeKey(deployment, slot))
    const next = await inTurn(() => place.add(copy, offset, Buffer.from(piece, 'base64url')))
    return { type: 'store', offset: next }
  }

  const carryOut = async (
    { deployment, slot: own }: Asker,
    question: KeepQuestion,
    node: MeshNode,
    signal: AbortSignal,
  ): Promise<KeepAnswer> => {
    if (question.type === 'tell') {
      if (own !== undefined) tell(deployment, own, printable(question.text), question.isTrouble)
      return { type: 'tell' }
    }
    const slot = question.type === 'store' ? question.copy.slot : question.slot
    if (own !== undefined && !isSameSlot(own, slot)) throw refused('A machine can only ask for copies of its own place')
    if (question.type === 'store') return await store(deployment, question)
    if (question.type === 'newest') {
      const place = { deployment, slot, except: question.except }
      return own === undefined ? await newestHere(place) : await newestFor(place, node, signal)
    }
    return await read(storeOf(deployment, slot), question)
  }

  return {
    async answer(node, request, peer, signal) {
      const question = decodeJson(KeepQuestion, request)
      if (question === undefined) throw new MeshError('malformed', 'The question has an unknown format')
      const asker = askerOf(node, deps.deploymentOf(node.mesh.cluster), peer)
      return new TextEncoder().encode(JSON.stringify(await carryOut(asker, question, node, signal)))
    },
  }
}

/** @throws {MeshError} refused - nobody who has to do with such folders */
function askerOf({ mesh }: MeshNode, deployment: Deployment | undefined, peer: string): Asker {
  if (deployment === undefined) throw refused('The agent serves no such cluster')
  if (colleaguesOf(deployment).some((one) => one.peer === peer)) return { deployment, slot: undefined }
  const slot = mesh.members().find((member) => member.peer === peer)?.slot
  const service = deployment.definition.services.find(({ name }) => name === slot?.service)
  if (slot === undefined || service?.keep === undefined) throw refused('Only machines that keep folders are answered')
  return { deployment, slot }
}

/** Of which there is one in the whole cluster is one place, in whichever cloud it is. */
function placeKey({ definition }: Deployment, { service, cloud, slot }: ClusterSlot): string {
  const found = definition.services.find(({ name }) => name === service)
  const isAlone = found?.kind === 'singleton' && (found.count ?? 1) === 1
  return isAlone ? `${service}.${slot}` : `${service}.${cloud}.${slot}`
}

function isSameSlot(left: ClusterSlot, right: ClusterSlot): boolean {
  const isSamePlace = left.service === right.service && left.cloud === right.cloud && left.slot === right.slot
  return isSamePlace && left.generation === right.generation
}

async function read(
  store: CopyStore,
  { digest, offset }: Extract<KeepQuestion, { readonly type: 'read' }>,
): Promise<KeepAnswer> {
  const piece = await store.read(digest, offset)
  if (piece === undefined) throw refused('There is no such copy')
  return { type: 'read', piece: Buffer.from(piece).toString('base64url') }
}

async function addWhole(store: CopyStore, copy: KeptCopy, sealed: Uint8Array): Promise<void> {
  for (let offset = 0; offset < sealed.length; offset += PIECE_BYTES) {
    await store.add(copy, offset, sealed.subarray(offset, offset + PIECE_BYTES))
  }
}

/** @param place - has a folder already when its first copy has begun to arrive @throws {MeshError} refused */
async function requireRoom(folder: string, place: string): Promise<void> {
  const others = (await readdir(folder).catch(() => [])).filter((name) => name !== place)
  if (others.length >= MAX_PLACES) throw refused('The cluster has copies of too many places')
}

function refused(words: string): MeshError {
  return new MeshError('refused', words)
}
