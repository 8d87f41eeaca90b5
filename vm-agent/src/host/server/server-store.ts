import { join } from 'node:path'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { SERVER_FOLDER, ServerInstance, ServerSetup, ServerVolume } from '@muster/protocol/wire/hosts/server.ts'
import { withFileLock } from '@muster/runtime/workstation/file-lock.ts'
import { type Static, Type } from 'typebox'
import { readStateRecord, writeStateRecord } from '../../machine/state-file.ts'
import { HostError } from '../host-error.ts'

const ServerRecord = Type.Object({
  setup: Type.Optional(ServerSetup),
  /** The SHA-256 of each token that the socket accepts. */
  tokens: Type.Array(Type.String()),
  /** An instance has its user-data until it has booted. */
  instances: Type.Array(Type.Object({ ...ServerInstance.properties, userData: Type.Optional(Type.String()) })),
  volumes: Type.Array(ServerVolume),
})
/** The desired state of a server. */
export type ServerRecord = Static<typeof ServerRecord>

const FORMAT = storedFormat('vm-agent/server', ServerRecord, {
  recovery: 'Restore it from a backup. The volumes\' files are in the folder "volumes" beside it.',
})

/** The server's state on disk. The service and the CLI's session are two processes, and both change it. */
export interface ServerStore {
  /** The folder that a gateway, or any other container, has as its volumes' parent. */
  volumesFolder(isGateway: boolean): string
  /** The folder with the socket. */
  readonly socketFolder: string
  /** @throws {AgentError} state-damaged, state-unusable */
  read(): Promise<ServerRecord>
  /** Changes the record durably, while no other process does. */
  update(change: (record: ServerRecord) => ServerRecord | Promise<ServerRecord>): Promise<void>
}

/** Opens the store. It creates nothing until the first change. @param root - the machine's root directory */
export function openServerStore(root = '/'): ServerStore {
  const folder = join(root, SERVER_FOLDER)
  const path = join(folder, 'server.json')
  const read = async () => (await readStateRecord(path, FORMAT)) ?? { tokens: [], instances: [], volumes: [] }
  return {
    volumesFolder: (isGateway) => join(folder, isGateway ? 'gateway-volumes' : 'volumes'),
    socketFolder: join(folder, 'socket'),
    read,
    update: (change) =>
      withFileLock(path, async () => {
        const before = await read()
        const after = await change(before)
        if (!isSameJson(before, after)) await writeStateRecord(path, after)
      }),
  }
}

/** Refuses what would end a whole cluster from the machine that has its head. @throws {HostError} has-head */
export async function requireNoHead(store: ServerStore): Promise<void> {
  if ((await store.read()).instances.length === 0) return
  throw new HostError('has-head', "This machine runs its cluster's gateway and head", {
    hint: 'To stop only its worker, run "sudo muster-agent pause". The owner removes the cluster with "muster down", which keeps the home.',
  })
}
