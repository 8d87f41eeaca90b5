import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type GatewayRecord, readGatewaysByCloud } from '@muster/gateway/access/gateway-records.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { ClusterUser } from '@muster/protocol/wire/clusters/users.ts'
import { isLocked, withFileLock } from '@muster/runtime/workstation/file-lock.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { type Static, Type } from 'typebox'
import type { CliDeps } from '../deps.ts'

const SavedCluster = Type.Object({
  /** Absolute path of its definition. */
  file: Type.String(),
  clouds: Type.Array(Type.String()),
  /** Set once `up --cloud ssh://` has made the server a node, so that it stays away if the user removes it. */
  hasServerWorker: Type.Optional(Type.Boolean()),
  /** What this computer last deployed from that file. */
  deployed: Type.Optional(
    Type.Object({
      id: Type.String(),
      /** The `coordinatorIdentity` of its coordinator. */
      coordinator: Type.String(),
      /** The `digestDefinition` of what was signed. */
      digest: Type.String(),
      /** The file's `users`. */
      users: Type.Array(ClusterUser),
      /** The services whose machines have no data on their own disks, and how many machines each can have. */
      stateless: Type.Record(Type.String(), Type.Integer()),
    }),
  ),
})

const ClustersFile = Type.Object({ version: Type.Literal(1), clusters: Type.Record(Type.String(), SavedCluster) })
const CLUSTERS_FORMAT = storedFormat('cli/clusters', ClustersFile, {
  recovery:
    'Restore it from a backup, or move it out of the folder and run "muster up FILE" for each of your clusters.',
})

const FormerCluster = Type.Object({
  /** Absolute path of its definition. */
  file: Type.String(),
  /** That file's text when the cluster was taken down. Absent if it had none. */
  text: Type.Optional(Type.String()),
})
const FormerClustersFile = Type.Object({
  version: Type.Literal(1),
  clusters: Type.Record(Type.String(), FormerCluster),
})
const FORMER_CLUSTERS_FORMAT = storedFormat('cli/former-clusters', FormerClustersFile, {
  recovery: 'Restore it from a backup, or move it out of the folder and pass the definition file to "muster up".',
})

/** A cluster that `muster down` has removed. It counts only while no running cluster has its name. */
export type FormerCluster = Static<typeof FormerCluster>
/** A cluster that `muster up` has started from this computer. */
export type SavedCluster = Static<typeof SavedCluster>
/** What `muster up` remembers on this computer. Resources are not in it: the tags in the clouds identify those. */
export interface UpState {
  /** Each cloud's gateway, or else the one that it last had. */
  readonly clouds: Readonly<Record<string, GatewayRecord>>
  readonly clusters: Readonly<Record<string, SavedCluster>>
}

/** Loads the state, which is empty at first. @throws {OperationError} bad-credentials-file */
export async function loadUpState(deps: CliDeps): Promise<UpState> {
  return { clouds: await readGatewaysByCloud(deps), clusters: await loadClusters(deps) }
}

async function loadClusters(deps: CliDeps): Promise<UpState['clusters']> {
  return (await readPrivateFile(pathOf(deps), CLUSTERS_FORMAT))?.clusters ?? {}
}

/** Changes the remembered clusters atomically. */
export async function updateSavedClusters(
  deps: CliDeps,
  change: (clusters: UpState['clusters']) => UpState['clusters'],
): Promise<void> {
  await withFileLock(pathOf(deps), async () => {
    const before = await loadClusters(deps)
    const clusters = change(before)
    if (!isDeepStrictEqual(before, clusters)) await writePrivateFile(pathOf(deps), { version: 1, clusters })
  })
}

/** Loads the clusters that were taken down from this computer, by name. @throws {OperationError} bad-credentials-file */
export async function loadFormerClusters(deps: CliDeps): Promise<Readonly<Record<string, FormerCluster>>> {
  return (await readPrivateFile(formerPathOf(deps), FORMER_CLUSTERS_FORMAT))?.clusters ?? {}
}

/** Remembers a cluster's definition for its next `muster up`. */
export async function saveFormerCluster(deps: CliDeps, name: string, former: FormerCluster): Promise<void> {
  await withFileLock(formerPathOf(deps), async () => {
    const clusters = { ...(await loadFormerClusters(deps)), [name]: former }
    await writePrivateFile(formerPathOf(deps), { version: 1, clusters })
  })
}

/** Replaces what is remembered about one cluster. */
export function updateSavedCluster(
  deps: CliDeps,
  name: string,
  change: (saved: SavedCluster | undefined) => SavedCluster,
): Promise<void> {
  return updateSavedClusters(deps, (clusters) => ({ ...clusters, [name]: change(entryOf(clusters, name)) }))
}

/** Runs `work` while no other `up` or `down` runs on this computer. Two at once would each create a gateway. */
export function withUpLock<T>(deps: CliDeps, work: () => Promise<T>): Promise<T> {
  const path = join(deps.environment.configFolder, 'up')
  if (isLocked(path))
    deps.terminal.note('Waiting for another "muster up" or "muster down". If it was killed, this takes 10 seconds.')
  return withFileLock(path, work, deps.signal)
}

/** The cloud whose gateway runs a cloud's agent. That is the cloud itself, except for `own`. */
export function gatewayCloudOf({ clouds }: UpState, cloud: string): string {
  return (cloud === OWN_CLOUD && Object.values(clouds).find(({ hasOwnCloud }) => hasOwnCloud)?.cloudName) || cloud
}

/** Looks up a name that comes from the user, such as `constructor`, in a record of the state. */
export function entryOf<T>(record: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined
}

function pathOf({ environment }: CliDeps): string {
  return join(environment.configFolder, 'clusters.json')
}

function formerPathOf({ environment }: CliDeps): string {
  return join(environment.configFolder, 'former-clusters.json')
}
