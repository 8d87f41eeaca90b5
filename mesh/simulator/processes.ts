import type { PeerId } from '../src/trust/membership.ts'

/**
 * Health of a simulated process.
 *
 * `running` · `frozen` suspended, but its kernel still queues incoming data · `crashed` dead, and its host responds
 * with a reset · `silent` dead, and its host is off the network
 */
export type ProcessHealth = 'running' | 'frozen' | 'crashed' | 'silent'

/** Maximum number of deliveries queued for a frozen process. Further ones are lost, as with a full socket buffer. */
const MAX_BACKLOG = 10_000

/** The processes of a simulation: the health of each decides what it receives. */
export interface Processes {
  healthOf(peer: PeerId): ProcessHealth
  set(peer: PeerId, health: ProcessHealth): void
  /** Increases with each `set`. */
  readonly changes: number
  /** Increases with each death of the peer's process; deliveries for an earlier one are dropped. */
  epochOf(peer: PeerId): number
  /** Runs now, after the thaw, or never, by the health of the process. */
  deliver(peer: PeerId, epoch: number, run: () => void): void
}

/** Creates an empty set of processes; unknown peers count as silent. */
export function createProcesses(): Processes {
  const health = new Map<PeerId, ProcessHealth>()
  const epochs = new Map<PeerId, number>()
  const backlog = new Map<PeerId, (() => void)[]>()
  let changes = 0
  const epochOf = (peer: PeerId) => epochs.get(peer) ?? 0
  return {
    healthOf: (peer) => health.get(peer) ?? 'silent',
    epochOf,
    get changes() {
      return changes
    },
    set(peer, next) {
      changes += 1
      const before = health.get(peer)
      health.set(peer, next)
      if (next === 'crashed' || next === 'silent') {
        epochs.set(peer, epochOf(peer) + 1)
        backlog.delete(peer)
      }
      if (before !== 'frozen' || next !== 'running') return
      const waiting = backlog.get(peer) ?? []
      backlog.delete(peer)
      for (const run of waiting) run()
    },
    deliver(peer, epoch, run) {
      if (epoch !== epochOf(peer)) return
      const now = health.get(peer)
      if (now === 'running') run()
      if (now !== 'frozen') return
      const waiting = backlog.get(peer) ?? []
      if (waiting.length < MAX_BACKLOG) waiting.push(run)
      backlog.set(peer, waiting)
    },
  }
}
