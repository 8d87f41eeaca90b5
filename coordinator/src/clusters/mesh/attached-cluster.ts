import type { MeshNode, MeshNodeDeps, NetworkHost } from '@muster/mesh/mesh.ts'
import { DEFINITION_PROTOCOL } from '@muster/mesh/node/program-requests.ts'
import type { Identity } from '@muster/mesh/trust/identity.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { StoredCluster } from '../../store/clusters.ts'
import type { Store } from '../../store/store.ts'
import { VERSION } from '../../version.ts'
import { fingerprintOf, presentMesh } from '../mesh-view.ts'
import { readOwnRevocations } from '../revoke.ts'
import { documentOf } from '../sign-definition.ts'
import { openClusterKeeping } from './cluster-keeping.ts'

/** As members show it: at most 24 bytes. */
const PROGRAM = `coordinator ${VERSION}`.slice(0, 24)

/** What taking part in one cluster stands on. */
export interface AttachParts {
  readonly store: Store
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly identity: Identity
  readonly seed: Uint8Array
  readonly host: NetworkHost
  readonly createNode: (parts: MeshNodeDeps) => MeshNode
}

/** A cluster in whose mesh the coordinator takes part. Calls do not overlap. */
export interface AttachedCluster {
  readonly node: MeshNode
  /** False when its node has failed by itself. */
  isRunning(): boolean
  /** Gives the node what was published or revoked since. @throws {MeshError} it does not take it */
  bringUpToDate(cluster: StoredCluster): Promise<void>
  /** Writes an event when members, services or connections are others than at the last call; ages do not count. */
  tellChange(): Promise<void>
  /** Ends the node; members of a deleted cluster are told goodbye. */
  detach(why: 'deleted' | 'stopped' | 'failed'): Promise<void>
}

/** The host as the clusters of one account share it. */
function hostFor(account: string, host: NetworkHost): NetworkHost {
  return { ...host, attach: (cluster, gate, handle) => host.attach(cluster, gate, handle, account) }
}

/** Begins to take part in a cluster; resolves when its node has begun. @throws {MeshError} {StoreError} */
export async function attachCluster(cluster: StoredCluster, parts: AttachParts): Promise<AttachedCluster> {
  const { store, clock, identity } = parts
  const log = parts.log.child({ cluster: cluster.id })
  const keeping = await openClusterKeeping(cluster, parts)
  const stored = await readActive(store, cluster)
  const node = parts.createNode({
    clock,
    random: parts.random,
    log,
    host: hostFor(cluster.ownerId, parts.host),
    identity,
    keeping,
    trust: { cluster: cluster.id, coordinator: identity.peer },
    admission: { kind: 'named', definition: stored.token },
    rendezvous: [],
    program: PROGRAM,
    userAddress: () => undefined,
    // It uses no service, and a firewall may be in between: what a service is worth is said by those beside it.
    performProbe: async () => true,
    issuer: {},
  })
  node.programs.serve(DEFINITION_PROTOCOL, async () => {
    const { content } = await readActive(store, cluster)
    return new TextEncoder().encode(documentOf(cluster.name, content))
  })
  const running = runNode(node, log)
  await running.begun
  let { version } = stored
  let revocations = (await readOwnRevocations(store.read, cluster)).version
  let [isDirty, told] = [false, await fingerprint(cluster, node, parts)]
  const stopListening = node.mesh.onChange(() => {
    isDirty = true
  })

  return {
    node,
    isRunning: running.isRunning,
    async bringUpToDate(latest) {
      const next = latest.version > version ? await readActive(store, latest) : undefined
      if (next !== undefined && next.version > version) {
        await node.acceptDefinition(next.token)
        version = next.version
      }
      const own = await readOwnRevocations(store.read, cluster)
      if (own.version > revocations && own.token !== undefined) {
        await node.acceptRevocations(own.token)
        revocations = own.version
      }
    },
    async tellChange() {
      if (!isDirty) return
      isDirty = false
      const now = await fingerprint(cluster, node, parts)
      if (now === told) return
      told = now
      await tell(cluster, node, parts)
    },
    async detach(why) {
      stopListening()
      if (why === 'deleted') await node.leave('stopped').catch((error: unknown) => log.warn({ error }, 'left in haste'))
      await running.stop()
    },
  }
}

function runNode(node: MeshNode, log: Log) {
  const stopper = new AbortController()
  const ready = Promise.withResolvers<void>()
  let isRunning = true
  const ended = node.service.run({ signal: stopper.signal, ready: ready.resolve }).then(
    () => {
      isRunning = false
    },
    (error: unknown) => {
      isRunning = false
      if (!stopper.signal.aborted) log.error({ error }, 'the node of a cluster has failed; it is started again')
    },
  )
  return {
    begun: Promise.race([ready.promise, ended]),
    isRunning: () => isRunning,
    async stop() {
      stopper.abort(new DOMException('the coordinator leaves this cluster', 'AbortError'))
      await ended
    },
  }
}

async function readActive(store: Store, cluster: StoredCluster) {
  const stored = await store.read.clusters.activeDefinition(cluster.id)
  if (stored === undefined) throw new Error(`cluster ${cluster.id} has no definition`)
  return stored
}

async function fingerprint(cluster: StoredCluster, node: MeshNode, { store, clock }: AttachParts): Promise<string> {
  const { content } = await readActive(store, cluster)
  return fingerprintOf(presentMesh({ clusterId: cluster.id, definition: content, node, now: clock.now() }))
}

async function tell(cluster: StoredCluster, node: MeshNode, { store, clock, identity }: AttachParts): Promise<void> {
  const { members, connectionsNow } = node.mesh.counts()
  await store.write((tx) =>
    tx.events.append({
      accountId: cluster.ownerId,
      at: clock.now(),
      type: 'cluster-mesh',
      subject: cluster.id,
      actor: identity.peer,
      data: { name: cluster.name, members: { ...members }, connections: connectionsNow },
    }),
  )
}
