import type { Random } from '@muster/runtime/time/random.ts'
import type { PeerId } from '../src/trust/membership.ts'

/** Delays and retransmissions, the same in both directions. */
export interface LinkOptions {
  /** One-way latency within a cloud, ±50%. */
  readonly localMs: number
  /** One-way latency between clouds, ±50%. */
  readonly remoteMs: number
  /** First retransmission of a lost packet; doubles each time. */
  readonly retransmitMs: number
  /** Retransmissions after which a transfer counts as lost. */
  readonly retransmissions: number
}

export const DEFAULT_LINKS: LinkOptions = { localMs: 1, remoteMs: 25, retransmitMs: 200, retransmissions: 6 }

/** Links between all peers, with their faults. */
export interface Links {
  /** Milliseconds that one transfer takes, retransmissions included; undefined when it does not arrive. */
  transit(from: PeerId, to: PeerId): number | undefined
  /** Whether both directions work; loss does not count. */
  isOpen(left: PeerId, right: PeerId): boolean
  /** Share of lost packets on every link, 0 to 1. */
  setLoss(share: number): void
  cutOneWay(from: PeerId, to: PeerId): void
  cut(left: PeerId, right: PeerId): void
  /** Ends a cut between two peers. */
  reconnect(left: PeerId, right: PeerId): void
  /** Peers of different groups do not reach each other; all that are not named form one more group. */
  split(groups: readonly (readonly PeerId[])[]): void
  /** Ends all cuts and splits; loss stays. */
  heal(): void
}

/** Creates links without faults. @param cloudOf - cloud of a peer: links between two clouds are longer */
export function createLinks(random: Random, cloudOf: (peer: PeerId) => string, options = DEFAULT_LINKS): Links {
  let loss = 0
  let groupOf = new Map<PeerId, number>()
  const cuts = new Set<string>()
  const isOpenOneWay = (from: PeerId, to: PeerId) =>
    (groupOf.size === 0 || groupOf.get(from) === groupOf.get(to)) && (cuts.size === 0 || !cuts.has(`${from}>${to}`))
  const cutOneWay = (from: PeerId, to: PeerId) => void cuts.add(`${from}>${to}`)
  return {
    transit(from, to) {
      if (!isOpenOneWay(from, to)) return undefined
      const base = cloudOf(from) === cloudOf(to) ? options.localMs : options.remoteMs
      let total = base * (0.5 + random.fraction())
      if (loss === 0) return total
      let waitMs = options.retransmitMs
      for (let tries = 0; random.fraction() < loss; tries++) {
        if (tries >= options.retransmissions) return undefined
        total += waitMs
        waitMs *= 2
      }
      return total
    },
    isOpen: (left, right) => isOpenOneWay(left, right) && isOpenOneWay(right, left),
    setLoss(share) {
      loss = share
    },
    cutOneWay,
    cut(left, right) {
      cutOneWay(left, right)
      cutOneWay(right, left)
    },
    reconnect(left, right) {
      cuts.delete(`${left}>${right}`)
      cuts.delete(`${right}>${left}`)
    },
    split(groups) {
      groupOf = new Map(groups.flatMap((group, index) => group.map((peer) => [peer, index + 1] as const)))
    },
    heal() {
      cuts.clear()
      groupOf = new Map()
    },
  }
}
