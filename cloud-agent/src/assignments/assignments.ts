import { MeshError } from '@muster/mesh/fault.ts'
import type { PeerId } from '@muster/mesh/mesh.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { hasSucceeded } from '@muster/protocol/wire/apply-success.ts'
import {
  type Assignment,
  type AssignmentNews,
  AssignmentRequest,
  type MoveAnswer,
} from '@muster/protocol/wire/assignments.ts'
import type { Bell } from '@muster/runtime/async/bell.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { Ledger } from '../places/ledger.ts'
import { isWorking, type Place } from '../places/place.ts'
import { type ServiceAssignment, serviceAssignment } from './assignment.ts'
import type { ContextNotices } from './context-notices.ts'
import { type MachineWord, openMachineWords } from './machine-words.ts'

/** Tells machines what they shall be. */
export interface Assignments {
  /**
   * Answers a machine of a cluster, with nothing when there is no news; rejects when it holds no place.
   *
   * @param signal - aborts when the machine no longer waits
   */
  answer(cluster: string, request: Uint8Array, peer: PeerId, signal: AbortSignal): Promise<Uint8Array>
  /** What the machine of a place has told last. */
  wordOf(place: string): MachineWord | undefined
}

/** What assignments depend on. */
export interface AssignmentsDeps {
  readonly clock: Clock
  readonly journal: Parameters<typeof openMachineWords>[0]
  readonly notices: Pick<ContextNotices, 'of' | 'all'>
  /** Rings after changes of ledger, deployments or notices. */
  readonly changed: Bell
  ledger(): Pick<Ledger, 'places'>
  deploymentOf(cluster: string): Deployment | undefined
  /** A machine has told something new of its context. */
  onWord(place: Place, word: MachineWord): void
  /** A machine says whether its cloud takes it back; said again and again. */
  onEviction(place: Place, eviction: AssignmentRequest['eviction']): void
  /** A machine says whether it wants to be moved; said again and again. */
  onMove(place: Place, wish: AssignmentRequest['move']): void
  /** What has become of that wish. */
  answerMover(place: Place, deployment: Deployment): MoveAnswer | undefined
  /** A machine that was told to drain has no more work; said again and again. */
  onDrained(place: Place): void
}

/** A machine may ask before the agent has written down that it has joined. */
const UNKNOWN_LIMIT_MS = 10_000

/** Assignments by ledger and deployments. */
export function createAssignments(deps: AssignmentsDeps): Assignments {
  const { clock, changed } = deps
  const words = openMachineWords(deps.journal)
  let known = new WeakMap<Deployment, Map<string, ServiceAssignment>>()
  let noticed = deps.notices.all()

  let index = indexMembers(deps.ledger())

  /** Each change wakes all machines that wait, so none of them looks at all places. */
  const placeOf = (cluster: string, peer: PeerId) => {
    const ledger = deps.ledger()
    if (index.places !== ledger.places) index = indexMembers(ledger)
    return index.members.get(`${cluster} ${peer}`)
  }

  /** One text for all machines of a service: there may be thousands that ask. */
  const serviceOf = (deployment: Deployment, service: string) => {
    if (noticed !== deps.notices.all()) known = new WeakMap()
    noticed = deps.notices.all()
    const services = known.get(deployment) ?? new Map<string, ServiceAssignment>()
    known.set(deployment, services)
    const found = services.get(service) ?? serviceAssignment(deployment, service, deps.notices)
    services.set(service, found)
    return found
  }

  const assignmentOf = (cluster: string, peer: PeerId): Assignment | undefined => {
    const place = placeOf(cluster, peer)
    const deployment = deps.deploymentOf(cluster)
    if (place === undefined || deployment === undefined) return undefined
    const { working, draining } = serviceOf(deployment, place.slot.service)
    return isWorking(place) ? working : draining
  }

  /** Undefined while the machine knows all. */
  const newsOf = (cluster: string, peer: PeerId, request: AssignmentRequest): AssignmentNews | undefined => {
    const assignment = assignmentOf(cluster, peer)
    const isNew = assignment?.digest !== request.holding
    const known = request.moveAnswer
    if (assignment === undefined || known === undefined) return isNew ? assignment : undefined
    const [place, deployment] = [placeOf(cluster, peer), deps.deploymentOf(cluster)]
    const moveAnswer = place && deployment && deps.answerMover(place, deployment)
    if (!isNew && moveAnswer?.state === known?.state) return undefined
    return moveAnswer === undefined ? assignment : { ...assignment, moveAnswer }
  }

  const listen = (cluster: string, peer: PeerId, request: AssignmentRequest) => {
    const place = placeOf(cluster, peer)
    const deployment = deps.deploymentOf(cluster)
    if (place === undefined || deployment === undefined) return
    const { working, draining } = serviceOf(deployment, place.slot.service)
    const isCurrent = request.holding === working.digest || request.holding === draining.digest
    const context = isCurrent ? contextWord(working, request) : words.of(place.name)?.context
    const word = { at: clock.now(), context, summary: request.summary }
    if (words.note(place.name, word)) deps.onWord(place, word)
    deps.onEviction(place, request.eviction)
    deps.onMove(place, request.move)
    words.keep(deps.ledger().places)
  }

  /** Said of an assignment in which the machine was told to drain: an older word does not count. */
  const drainedPlace = (cluster: string, peer: PeerId, request: AssignmentRequest) => {
    const place = placeOf(cluster, peer)
    const deployment = deps.deploymentOf(cluster)
    if (!request.isDrained || place === undefined || deployment === undefined || isWorking(place)) return undefined
    return request.holding === serviceOf(deployment, place.slot.service).draining.digest ? place : undefined
  }

  return {
    wordOf: words.of,
    async answer(cluster, bytes, peer, signal) {
      const request = decodeJson(AssignmentRequest, bytes)
      if (request === undefined) throw new MeshError('malformed', 'The question has an unknown format')
      const limitMs = assignmentOf(cluster, peer) === undefined ? UNKNOWN_LIMIT_MS : request.waitMs
      listen(cluster, peer, request)
      const deadline = timeoutSignal(clock, limitMs, signal)
      let told: Place | undefined
      while (newsOf(cluster, peer, request) === undefined && !deadline.signal.aborted) {
        const next = changed.rung(deadline.signal).catch(() => undefined)
        const drained = drainedPlace(cluster, peer, request)
        // Its end may be wanted long after the question.
        if (drained !== undefined && drained !== told) deps.onDrained(drained)
        told = drained
        await next
      }
      deadline.cancel()
      signal.throwIfAborted()
      if (assignmentOf(cluster, peer) === undefined)
        throw new MeshError('refused', 'This member holds no place of this agent')
      const news = newsOf(cluster, peer, request)
      return news === undefined ? new Uint8Array() : new TextEncoder().encode(JSON.stringify(news))
    },
  }
}

function indexMembers({ places }: Pick<Ledger, 'places'>) {
  return { places, members: new Map(Array.from(places.values(), (place) => [`${place.cluster} ${place.peer}`, place])) }
}

function contextWord({ context }: Assignment, { context: state, summary }: AssignmentRequest): MachineWord['context'] {
  if (context === undefined || state === 'none') return undefined
  // Applied, but a script has failed or something was left out: nobody would call that machine ready.
  const hasFailed = state === 'configured' && summary !== undefined && !hasSucceeded(summary)
  const { text: _, ...named } = context
  return { ...named, state: hasFailed ? 'failed' : state }
}
