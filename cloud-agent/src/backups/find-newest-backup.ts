import type { MeshNode } from '@muster/mesh/mesh.ts'
import { createBackupClient } from '@muster/mesh/rpc/backup-client.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { Backup } from '@muster/protocol/wire/clusters/backups.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { peerAgentsOf } from '../mesh/peer-agents.ts'

/** Input of `findNewestBackup`: the slot to search for and the newest local backup. */
export interface BackupSearch {
  readonly deployment: Deployment
  readonly slot: ClusterSlot
  /** Digests of backups to skip because they are unusable. */
  readonly except: readonly string[]
  readonly local: Backup | undefined
  readonly node: Pick<MeshNode, 'programs'>
}

/** The newest backup across all agents. */
export interface FoundBackup {
  readonly copy: Backup | undefined
  /** The backup's content, unless it is already stored locally. */
  readonly sealed?: Uint8Array
  /** Names of the clouds whose agents did not respond. */
  readonly unreachableClouds: readonly string[]
}

const RESPONSE_TIMEOUT_MS = 10_000
const READ_TIMEOUT_MS = 240_000

/**
 * Queries the peer agents for a newer backup than the local one, and downloads it.
 *
 * @throws the signal's abort reason
 */
export async function findNewestBackup(
  { deployment, slot, except, local, node }: BackupSearch,
  clock: Clock,
  signal: AbortSignal,
): Promise<FoundBackup> {
  const client = createBackupClient(node.programs)
  const peerAgents = peerAgentsOf(deployment)
  const responses = await Promise.all(
    peerAgents.map(({ peer }) =>
      tryWithTimeout(clock, RESPONSE_TIMEOUT_MS, signal, (deadline) => client.newest(peer, slot, except, deadline)),
    ),
  )
  const unreachableClouds = peerAgents.filter((_, index) => responses[index] === undefined).map(({ cloud }) => cloud)
  const candidates = peerAgents.flatMap(({ peer, cloud }, index) => {
    const backup = responses[index]?.copy
    return backup === undefined ? [] : [{ copy: backup, peer, cloud }]
  })
  const newerBackups = candidates
    .filter(({ copy: backup }) => local === undefined || isNewer(backup, local))
    .toSorted((left, right) => (isNewer(left.copy, right.copy) ? -1 : 1))
  for (const { copy: backup, peer, cloud } of newerBackups) {
    const sealed = await tryWithTimeout(clock, READ_TIMEOUT_MS, signal, (deadline) =>
      client.read(peer, slot, backup, deadline),
    )
    if (sealed !== undefined) return { copy: backup, sealed, unreachableClouds }
    // That peer agent may have the only backup, so report its cloud as unreachable to make the machine wait for it.
    unreachableClouds.push(cloud)
  }
  return { copy: local, unreachableClouds }
}

/** A later generation wins. Within a generation, the later timestamp wins. */
function isNewer(left: Backup, right: Backup): boolean {
  const generations = left.slot.generation - right.slot.generation
  return generations === 0 ? Date.parse(left.takenAt) > Date.parse(right.takenAt) : generations > 0
}

/** Returns undefined if the request fails or times out. */
async function tryWithTimeout<T>(
  clock: Clock,
  timeoutMs: number,
  signal: AbortSignal,
  send: (deadline: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  const deadline = timeoutSignal(clock, timeoutMs, signal)
  try {
    return await send(deadline.signal)
  } catch (error) {
    signal.throwIfAborted()
    if (error instanceof CodedError || deadline.signal.aborted) return undefined
    throw error
  } finally {
    deadline.cancel()
  }
}
