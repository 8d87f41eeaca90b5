import { AsyncLocalStorage } from 'node:async_hooks'
import type { MeshNode, MeshNodeDeps, NetworkHost } from '@muster/mesh/mesh.ts'
import type { Identity } from '@muster/mesh/trust/identity.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { repeat } from '@muster/runtime/time/repeat.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'
import type { Store } from '../../store/store.ts'
import { type AttachedCluster, attachCluster } from './attached-cluster.ts'
import type { ClusterMeshes } from './meshes.ts'

/** Interval for syncing the nodes with the store, to pick up changes made by other processes. */
const SYNC_INTERVAL_MS = 15_000
/** Minimum interval between a cluster's mesh events. */
const EVENT_INTERVAL_MS = 2000

/** The dependencies of the meshes. */
export interface ClusterMeshesParts {
  readonly store: Store
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly identity: Identity
  /** The identity's secret seed. */
  readonly seed: Uint8Array
  /** Opens the sockets. Called when the first definition is signed, and again after a failure. */
  readonly openHost: () => Promise<NetworkHost>
  readonly createNode: (parts: MeshNodeDeps) => MeshNode
  /** Multiaddrs to advertise while no socket is open. */
  readonly announce: readonly string[]
}

/** The meshes, and the service that runs them. */
export interface RunningMeshes {
  readonly meshes: ClusterMeshes
  /** Ready once every stored cluster is attached or has failed to attach. */
  readonly service: Service
}

interface State {
  host: NetworkHost | undefined
  problem: string | undefined
  isRunning: boolean
  readonly attached: Map<string, AttachedCluster>
  /** Clusters already logged as trusting a different key. */
  readonly foreign: Set<string>
}

/** Joins the mesh of every cluster that has a signed definition, while the service runs. */
export function createClusterMeshes(parts: ClusterMeshesParts): RunningMeshes {
  const { clock, random, log } = parts
  const state: State = {
    host: undefined,
    problem: 'The mesh is starting.',
    isRunning: false,
    attached: new Map(),
    foreign: new Set(),
  }
  const mutex = createMutex()
  // A node outlives the request that created it, and must not keep that request in memory.
  const outsideOfRequests = AsyncLocalStorage.snapshot()
  const refresh = () =>
    outsideOfRequests(() =>
      mutex(async () => {
        if (!state.isRunning) return
        await compare(state, parts).catch((error: unknown) =>
          log.error({ error }, 'failed to sync mesh nodes with the store'),
        )
      }),
    )
  const meshes: ClusterMeshes = {
    identity: parts.identity,
    addresses: () => state.host?.addresses() ?? parts.announce,
    node: (clusterId) => state.attached.get(clusterId)?.node,
    all: () => [...state.attached.values()].map(({ node }) => node),
    problem: () => state.problem,
    refresh,
  }
  const service: Service = {
    name: 'mesh',
    async run({ signal, ready }) {
      state.isRunning = true
      await refresh()
      ready()
      const emitChanges = async () => {
        for (const attached of state.attached.values()) {
          await attached.emitChange().catch((error: unknown) => log.error({ error }, 'failed to record a mesh event'))
        }
      }
      const loop = { jitter: 0.2, signal, clock, random }
      await Promise.all([
        repeat(refresh, { ...loop, intervalMs: SYNC_INTERVAL_MS }),
        repeat(emitChanges, { ...loop, intervalMs: EVENT_INTERVAL_MS }),
      ])
      await mutex(() => stopAll(state))
    },
  }
  return { meshes, service }
}

/** Reconciles the nodes with the store. A failing cluster does not affect the others. */
async function compare(state: State, parts: ClusterMeshesParts): Promise<void> {
  const clusters = await parts.store.read.clusters.allSigned()
  const own = clusters.filter(({ coordinator }) => coordinator === parts.identity.peer)
  logForeignClusters(state, clusters, parts)
  const desired = new Set(own.map(({ id }) => id))
  for (const [id, attached] of state.attached) {
    if (desired.has(id) && attached.isRunning()) continue
    state.attached.delete(id)
    await attached.detach(desired.has(id) ? 'failed' : 'deleted')
  }
  if (own.length === 0) {
    state.problem = undefined
    return
  }
  const host = await openHost(state, parts)
  if (host === undefined) return
  let failed: string | undefined
  for (const cluster of own) {
    try {
      await follow(state, cluster, host, parts)
    } catch (error) {
      parts.log.error({ error, cluster: cluster.id }, 'failed to attach or update a cluster')
      failed = messageOf(error)
    }
  }
  state.problem = failed
}

async function follow(
  state: State,
  cluster: StoredCluster & { readonly serial: number },
  host: NetworkHost,
  parts: ClusterMeshesParts,
) {
  const attached = state.attached.get(cluster.id)
  if (attached !== undefined) return attached.sync(cluster.serial)
  state.attached.set(cluster.id, await attachCluster(cluster, { ...parts, host }))
}

async function openHost(state: State, parts: ClusterMeshesParts): Promise<NetworkHost | undefined> {
  if (state.host !== undefined) return state.host
  try {
    state.host = await parts.openHost()
    parts.log.info({ peer: state.host.self, addresses: state.host.addresses() }, 'mesh listening')
  } catch (error) {
    const message = `The mesh cannot listen: ${messageOf(error)}`
    if (state.problem !== message) parts.log.error({ error }, 'mesh failed to listen; retrying')
    state.problem = message
  }
  return state.host
}

function logForeignClusters(
  state: State,
  clusters: readonly StoredCluster[],
  { identity, log }: ClusterMeshesParts,
): void {
  for (const { id, coordinator } of clusters) {
    if (coordinator === identity.peer || state.foreign.has(id)) continue
    state.foreign.add(id)
    log.error(
      { cluster: id, trusted: coordinator, own: identity.peer },
      'a cluster trusts a different mesh key; restore that key, or have its owner deploy it again',
    )
  }
}

async function stopAll(state: State): Promise<void> {
  state.isRunning = false
  const all = [...state.attached.values()]
  state.attached.clear()
  await Promise.all(all.map((attached) => attached.detach('stopped')))
  const { host } = state
  state.host = undefined
  await host?.stop()
}
