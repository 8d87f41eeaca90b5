import { type PeerDiscovery, type PeerInfo, start, stop } from '@libp2p/interface'
import { type MulticastDNSComponents, mdns } from '@libp2p/mdns'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'

/** A dedicated mDNS service name, so that other libp2p programs do not respond. */
const SERVICE = '_muster._udp.local'
/** Query interval that disables libp2p's own loop, in which every member would query and all others would respond. */
const NEVER_MS = 2 ** 31 - 1
/** Interval between queries while no member responds. */
const SEARCH_INTERVAL_MS = 20_000
/** Minimum pause after a response to any member's query. Jitter extends it by up to 100%. */
const MIN_QUIET_MS = 5 * 60_000
/** Pause per known member. Each response is a 770-byte multicast, so this limits the traffic to 10 bytes per second. */
const QUIET_PER_MEMBER_MS = 77_000
/** Maximum pause. Two groups that only share a network segment find each other within twice this time. */
const MAX_QUIET_MS = 2 * 60 * 60_000
/** Maximum number of members that are counted. */
const MAX_COUNTED = 1_024

/** Dependencies of `queryPeriodically`. */
export interface QueryDeps {
  readonly clock: Clock
  /** For jitter. */
  readonly random: Pick<Random, 'fraction'>
  /** Monotonic milliseconds of the last response to any member's query; undefined before the first. */
  readonly respondedAt: () => number | undefined
  /** Number of members that have responded so far. */
  readonly members: () => number
  readonly query: () => Promise<void>
}

/**
 * Sends queries until the signal aborts; the caller has sent the first one. Responses to the queries of other members
 * postpone the next.
 */
export async function queryPeriodically(deps: QueryDeps, signal: AbortSignal): Promise<void> {
  const { clock, random, respondedAt, query } = deps
  let queriedAt = clock.monotonic()
  // The first responses may come before this process is a member of its cluster, and be lost.
  const readyAt = queriedAt + SEARCH_INTERVAL_MS
  while (!signal.aborted) {
    const seenAt = respondedAt()
    const hasResponse = seenAt !== undefined && seenAt >= Math.max(queriedAt, readyAt)
    const waitMs = (hasResponse ? quietMs(deps.members()) : SEARCH_INTERVAL_MS) * (1 + random.fraction())
    const dueAt = (hasResponse ? seenAt : queriedAt) + waitMs
    await clock.sleep(Math.max(0, dueAt - clock.monotonic()), signal).catch(() => undefined)
    if (signal.aborted) return
    if (respondedAt() !== seenAt) continue
    queriedAt = clock.monotonic()
    await query()
  }
}

function quietMs(members: number): number {
  return Math.min(MAX_QUIET_MS, Math.max(MIN_QUIET_MS, members * QUIET_PER_MEMBER_MS))
}

/** Finds members in the same network segment by multicast DNS. */
export interface MdnsDiscovery {
  /** Factory for libp2p, which sends one query at its start. */
  readonly create: (components: MulticastDNSComponents) => PeerDiscovery
  /**
   * Sends queries from time to time. Responses go to the whole segment, so mostly one member queries for all.
   *
   * @param isRunning - whether libp2p runs
   * @param signal - ends the queries
   */
  run(isRunning: () => boolean, signal: AbortSignal): Promise<void>
}

/** @param found - called for each response, also for known peers */
export function createMdnsDiscovery(
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  found: (peer: PeerInfo) => void,
): MdnsDiscovery {
  let discovery: PeerDiscovery | undefined
  let respondedAt: number | undefined
  const members = new Set<string>()
  return {
    create(components) {
      discovery = mdns({ serviceTag: SERVICE, interval: NEVER_MS })(components)
      discovery.addEventListener('peer', ({ detail }) => {
        respondedAt = clock.monotonic()
        if (members.size < MAX_COUNTED) members.add(detail.id.toString())
        found(detail)
      })
      return discovery
    },
    async run(isRunning, signal) {
      const query = async () => {
        if (!isRunning()) return
        // A restart of libp2p's discovery sends a query.
        await stop(discovery)
        await start(discovery)
        // If libp2p was stopped meanwhile, it would not stop this discovery again.
        if (!isRunning()) await stop(discovery)
      }
      await queryPeriodically(
        { clock, random, respondedAt: () => respondedAt, members: () => members.size, query },
        signal,
      )
    },
  }
}
