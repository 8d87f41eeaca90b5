import type { DialingOptions, RememberedPeer } from '@muster/mesh/internal/membership/dialing/dialing-state.ts'
import type { DetectorOptions } from '@muster/mesh/internal/membership/failure-detector/detector-state.ts'
import { type Member, TICK_MS } from '@muster/mesh/internal/membership/member.ts'
import type {
  MemberEffect,
  MemberEvent,
  MeshRequest,
  MeshResponse,
  Times,
} from '@muster/mesh/internal/membership/member-messages.ts'
import type { SignedRecord } from '@muster/mesh/internal/records/record.ts'
import { isSameTopic, type Topic, topicName, topicOf } from '@muster/mesh/internal/records/topics.ts'
import type { Transport, TransportEvent } from '@muster/mesh/internal/transport/transport.ts'
import type { Membership, PeerId } from '@muster/mesh/internal/trust/membership.ts'
import type { MemberNetwork } from '@muster/mesh/simulator/member-network.ts'
import type { Scheduler } from '@muster/mesh/simulator/scheduler.ts'
import { CLUSTER } from './plan.ts'
import type { Seal } from './sealed.ts'
import { type SyncEnd, type SyncWire, syncBetween } from './sync.ts'
import type { Trace } from './trace.ts'

/** One machine of the simulated cluster. */
export interface SimNode {
  readonly id: PeerId
  readonly membership: Membership
  member: Member
  transport: Transport<MeshRequest, MeshResponse, SignedRecord>
  remembered: readonly RememberedPeer[]
  bootId: number
  /** Offset of its wall clock. */
  skewMs: number
  life: 'up' | 'dead' | 'left'
  /** Whether it announced that it is leaving. */
  hasLeft: boolean
  /** Time of the next tick, whether it is run or skipped. */
  wakeAt: number
  /** Time of the next tick that runs. Earlier ones would change nothing unless an event occurs. */
  dozesUntil: number
}

/** Something that a member noticed. */
export interface Notice {
  readonly at: number
  readonly observer: PeerId
  readonly effect: Extract<
    MemberEffect,
    { type: 'status-changed' | 'isolated' | 'recovered' | 'resumed' | 'endpoints-changed' }
  >
}

/** Disables a mechanism: an event or effect is dropped if the hook returns nothing for it. */
export interface Tampering {
  readonly event?: (self: PeerId, event: MemberEvent) => MemberEvent | undefined
  readonly effect?: (self: PeerId, effect: MemberEffect) => MemberEffect | undefined
  readonly detector?: DetectorOptions
  readonly dialing?: DialingOptions
}

/** Validates received bytes and passes on valid records. @param topic - the topic's name; undefined for a sync */
export type Validate = (
  node: SimNode,
  bytes: Uint8Array,
  topic: string | undefined,
  at: Times,
  perform: (effects: readonly MemberEffect[]) => void,
) => void

/** What the machines run on. */
export interface MachineParts {
  readonly network: MemberNetwork<MeshRequest, MeshResponse, SignedRecord>
  readonly scheduler: Scheduler
  readonly nodes: ReadonlyMap<PeerId, SimNode>
  readonly notices: Notice[]
  readonly trace: Trace
  readonly seal: Pick<Seal, 'open' | 'certificate'>
  readonly tampering: Tampering
  readonly validate: Validate | undefined
  readonly timesOf: (node: SimNode) => Times
}

/** Drives members: events in, effects out onto the network. */
export interface Machines {
  receive(id: PeerId, event: TransportEvent<MeshRequest, MeshResponse, SignedRecord>): void
  dispatch(id: PeerId, event: MemberEvent): void
  /** Catches up on skipped ticks. Call it before changing the machine other than through an event. */
  rouse(id: PeerId): void
  /** Makes a machine publish the records that its role requires. */
  introduce(id: PeerId): void
}

const TICK: MemberEvent = { type: 'tick' }

/** The driver of all machines of a world. */
export function createMachines(parts: MachineParts): Machines {
  const { network, scheduler, nodes, trace, tampering, validate, timesOf } = parts
  const wakers = new WeakMap<Member, () => void>()
  const inside = { ...parts, wire: wireOf(parts) }
  const dispatch = (node: SimNode, original: MemberEvent) => {
    if (node.life !== 'up') return
    const event = tampering.event === undefined ? original : tampering.event(node.id, original)
    if (event === undefined) return
    rouse(node)
    const at = timesOf(node)
    performAll(node, node.member.handle(event, at))
    arm(node, at)
  }
  const performAll = (node: SimNode, effects: readonly MemberEffect[]) => {
    for (const one of effects) {
      const effect = tampering.effect === undefined ? one : tampering.effect(node.id, one)
      if (effect !== undefined) perform(inside, node, effect, takeBytes)
    }
  }
  const arm = (node: SimNode, now: Times) => {
    const at = node.member.wakeAt(now)
    if (at >= node.wakeAt) return
    node.wakeAt = at
    const until = tampering.event === undefined ? afterRest(at, node.member.idleUntil(now)) : at
    if (until > at) doze(node, until)
    else wakeLater(node, at)
  }
  const wakeLater = (node: SimNode, at: number) => {
    node.dozesUntil = at
    network.timer(node.id, at - scheduler.now(), wakerOf(node))
  }
  /** Each tick is scheduled by the previous one, so it runs after everything already scheduled for the same moment. */
  const doze = (node: SimNode, until: number) => {
    node.dozesUntil = until
    network.timer(node.id, until - TICK_MS - scheduler.now(), () => {
      if (node.dozesUntil === until) wakeLater(node, scheduler.now() + TICK_MS)
    })
  }
  const rouse = (node: SimNode) => {
    const now = scheduler.now()
    if (node.dozesUntil <= node.wakeAt) return
    if (node.wakeAt < now) {
      let last = node.wakeAt
      while (last + TICK_MS < now) last += TICK_MS
      node.member.skipTicks(last)
      node.wakeAt = last + TICK_MS
    }
    if (node.wakeAt < node.dozesUntil) wakeLater(node, node.wakeAt)
  }
  /** One callback for all of a member's ticks. It ignores a tick whose scheduled time is no longer the next one. */
  const wakerOf = (node: SimNode) => {
    const { member } = node
    const known = wakers.get(member)
    if (known !== undefined) return known
    const wake = () => {
      if (node.member !== member || node.dozesUntil > scheduler.now()) return
      rouse(node)
      node.wakeAt = Number.POSITIVE_INFINITY
      dispatch(node, TICK)
    }
    wakers.set(member, wake)
    return wake
  }
  const check = (node: SimNode, bytes: Uint8Array, topic: string | undefined) => {
    if (node.life !== 'up' || validate === undefined) return
    rouse(node)
    const at = timesOf(node)
    validate(node, bytes, topic, at, (effects) => performAll(node, effects))
    arm(node, at)
  }
  /** Applies the records received in a sync exchange. */
  const takeBytes = (node: SimNode, list: readonly Uint8Array[]) => {
    if (list.length === 0) return
    if (validate !== undefined) {
      for (const bytes of list) check(node, bytes, undefined)
      return
    }
    const records: { signed: SignedRecord; topic: Topic }[] = []
    for (const bytes of list) {
      const signed = parts.seal.open(bytes)
      const owner = signed === undefined ? undefined : nodes.get(signed.record.owner)
      if (signed !== undefined && owner !== undefined) records.push({ signed, topic: topicOf(owner.membership) })
    }
    dispatch(node, { type: 'synced', records })
  }
  const withNode = (id: PeerId, run: (node: SimNode) => void) => {
    const node = nodes.get(id)
    if (node !== undefined) run(node)
  }
  return {
    receive: (id, event) =>
      withNode(id, (node) => {
        trace.add(Math.round(scheduler.now()), id, event.type)
        if (event.type === 'message' && validate !== undefined) check(node, event.message.bytes, event.topic)
        else dispatch(node, event)
      }),
    dispatch: (id, event) => withNode(id, (node) => dispatch(node, event)),
    rouse: (id) => withNode(id, rouse),
    introduce: (id) => withNode(id, (node) => introduce(node, (event) => dispatch(node, event))),
  }
}

/** Returns the last tick aligned with `at` before the idle period ends. Until then, ticks change nothing. */
function afterRest(at: number, until: number): number {
  let last = at
  while (last + TICK_MS <= until) last += TICK_MS
  return last
}

function perform(
  parts: MachineParts & { readonly wire: SyncWire },
  node: SimNode,
  effect: MemberEffect,
  takeBytes: (node: SimNode, list: readonly Uint8Array[]) => void,
): void {
  const { transport } = node
  switch (effect.type) {
    case 'dial':
      transport.dial(effect.peer, effect.addresses)
      return
    case 'hang-up':
      transport.hangUp(effect.peer)
      return
    case 'request':
      transport.request(effect.peer, effect.id, effect.body, effect.timeoutMs)
      return
    case 'respond':
      transport.respond(effect.peer, effect.id, effect.body)
      return
    case 'publish':
      transport.publish(topicName(CLUSTER, effect.topic), effect.signed)
      return
    case 'sync': {
      const other = parts.nodes.get(effect.peer)
      if (other !== undefined) syncBetween(parts.wire, endOf(node, takeBytes), endOf(other, takeBytes))
      return
    }
    case 'persist':
      node.remembered = effect.peers
      return
    default:
      parts.trace.add(Math.round(parts.scheduler.now()), node.id, effect.type, 'peer' in effect ? effect.peer : '')
      parts.notices.push({ at: parts.scheduler.now(), observer: node.id, effect })
  }
}

function wireOf({ network, seal }: MachineParts): SyncWire {
  return {
    certificate: seal.certificate,
    send(from: PeerId, to: PeerId, arrive: () => void) {
      const afterMs = network.links.transit(from, to)
      if (afterMs !== undefined) network.timer(to, afterMs, arrive)
    },
  }
}

function endOf(node: SimNode, takeBytes: (node: SimNode, list: readonly Uint8Array[]) => void): SyncEnd {
  const { id, member } = node
  return {
    id,
    topics: member.topics,
    recordsOf: (topic) => member.store.all().filter((stored) => isSameTopic(stored.topic, topic)),
    own: () => member.store.ofOwner(id),
    take: (list) => takeBytes(node, list),
  }
}

function introduce(node: SimNode, dispatch: (event: MemberEvent) => void): void {
  const { role, slot } = node.membership
  const { cloud } = slot
  const address = `10.0.${slot.slot}.${slot.generation + 1}`
  const multiaddr = `/ip4/${address}/tcp/45678`
  const presence = { cloud, state: 'ready', addresses: [multiaddr], address, program: 'muster-agent 0.1.0' } as const
  dispatch({ type: 'state', statement: { kind: 'presence', subject: '', payload: presence } })
  if (role === 'fixed') {
    const payload = { cloud, address, ports: [{ name: 'http', port: 3128 }], health: 'passing' } as const
    dispatch({ type: 'state', statement: { kind: 'service', subject: slot.service, payload } })
  }
  dispatch({ type: 'tick' })
}
