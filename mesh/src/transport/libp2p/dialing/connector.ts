import { MeshError } from '../../../mesh-error.ts'
import type { PeerId } from '../../../trust/membership.ts'
import type { AdmissionGate } from '../../network-host.ts'
import type { Session } from '../sessions/session.ts'
import type { Sessions } from '../sessions/sessions.ts'
import type { Dialer } from './dialer.ts'

/** Finds an open connection to a peer, or dials it. */
export interface Connector {
  /**
   * Returns a connection with mutual admission.
   *
   * @throws {MeshError} unreachable; refused - one of the two does not admit the other
   */
  member(peer: PeerId, addresses: readonly string[], signal: AbortSignal): Promise<Session>
  /** Dials a direct connection, even if a relayed one is open. @throws {MeshError} as `member` */
  directMember(peer: PeerId, addresses: readonly string[], signal: AbortSignal): Promise<Session>
  /** Returns any connection, admitted or not. @throws {MeshError} unreachable */
  any(peer: PeerId, addresses: readonly string[], signal: AbortSignal): Promise<Session>
  /** The greeting with the peer has changed, or a connection has closed. */
  changed(peer: PeerId): void
}

/** Dependencies of `createConnector`. */
export interface ConnectorDeps {
  readonly cluster: string
  readonly gate: AdmissionGate
  readonly sessions: Sessions
  readonly dialer: Dialer
}

/** Creates the connector of one cluster. */
export function createConnector({ cluster, gate, sessions, dialer }: ConnectorDeps): Connector {
  const waiting = new Map<PeerId, Set<() => void>>()
  const next = (peer: PeerId, signal: AbortSignal) =>
    new Promise<void>((resolve) => {
      const here = waiting.getOrInsert(peer, new Set())
      const done = () => {
        here.delete(done)
        if (here.size === 0 && waiting.get(peer) === here) waiting.delete(peer)
        signal.removeEventListener('abort', done)
        resolve()
      }
      here.add(done)
      signal.addEventListener('abort', done, { once: true })
    })
  const dialFirst = async (peer: PeerId, addresses: readonly string[], signal: AbortSignal) => {
    if (sessions.of(peer).length === 0) await dialer.connect(peer, addresses, signal)
    // A peer that refused before may admit this node now.
    const refused = sessions.of(peer).filter((one) => one.outcome(cluster) === 'refused')
    await Promise.all(refused.map((one) => one.recheck(cluster)))
  }
  /** Waits for mutual admission on one of the matching connections. */
  const greeted = async (peer: PeerId, signal: AbortSignal, matches: (session: Session) => boolean) => {
    for (;;) {
      const admitted = sessions.admitted(peer, cluster)
      if (admitted !== undefined && matches(admitted)) return admitted
      const open = sessions.of(peer).filter(matches)
      if (open.length === 0) throw new MeshError('unreachable', `The connection to ${peer} was closed`)
      if (open.every((one) => one.outcome(cluster) === 'refused')) {
        throw new MeshError('refused', `This node and ${peer} have not admitted each other`)
      }
      if (signal.aborted) throw new MeshError('unreachable', `${peer} did not complete the greeting in time`)
      await next(peer, signal)
    }
  }
  const mustBeMember = () => {
    if (gate.hello() === undefined) throw new MeshError('refused', 'This node is not a member yet')
  }
  return {
    async member(peer, addresses, signal) {
      const ready = sessions.admitted(peer, cluster)
      if (ready !== undefined) return ready
      mustBeMember()
      await dialFirst(peer, addresses, signal)
      return greeted(peer, signal, () => true)
    },
    async directMember(peer, addresses, signal) {
      mustBeMember()
      await dialer.connectDirectly(peer, addresses, signal)
      return greeted(peer, signal, ({ isRelayed }) => !isRelayed)
    },
    async any(peer, addresses, signal) {
      if (sessions.of(peer).length === 0) await dialer.connect(peer, addresses, signal)
      const open = sessions.of(peer)
      const found = open.find(({ isRelayed }) => !isRelayed) ?? open[0]
      if (found === undefined) throw new MeshError('unreachable', `The connection to ${peer} was closed`)
      return found
    },
    changed(peer) {
      for (const done of [...(waiting.get(peer) ?? [])]) done()
    },
  }
}
