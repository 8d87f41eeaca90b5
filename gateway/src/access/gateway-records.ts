import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { isGatewayId } from '@muster/clouds/cloud/gateway-names.ts'
import { GatewayPortsSchema, GatewaySetup } from '@muster/clouds/cloud/gateway-setup.ts'
import { coordinatorIdentity } from '@muster/protocol/api/pinned-url.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { type Static, Type } from 'typebox'
import type { Computer } from '../deps.ts'

const Settings = Type.Record(Type.String(), Type.String())

/** Validates a `GatewayRecord`. */
export const GatewayRecord = Type.Object({
  id: GatewaySetup.properties.gateway,
  cloudName: Type.String(),
  hasCoordinator: Type.Boolean(),
  /** The public host keys that the gateway may present. */
  hostKeys: Type.Array(Type.String()),
  addresses: Type.Optional(
    Type.Object({ public: Type.String(), private: Type.String(), ports: Type.Optional(GatewayPortsSchema) }),
  ),
  /** The private address at which its machines expect it. Set only during a setup. */
  expectedAddress: Type.Optional(Type.String()),
  /** The coordinator that its agent is enrolled with. */
  server: Type.Optional(Type.String()),
  /** The version of its programs. Undefined until it has been set up completely. */
  version: Type.Optional(Type.String()),
  /** The state volume that this computer last requested. */
  volume: Type.Optional(Type.Object({ generation: Type.Integer(), id: Type.Optional(Type.String()) })),
  /** The instance that this computer last requested. It is saved first, so that a repeated request is identical. */
  launch: Type.Optional(
    Type.Object({
      generation: Type.Integer(),
      flavor: Type.String(),
      image: Type.String(),
      architecture: Type.Enum(['x64', 'arm64']),
      id: Type.Optional(Type.String()),
      overrides: Type.Optional(Settings),
      reservation: Type.Optional(Settings),
      /** The one-time host key, until the gateway has its lasting one. */
      hostKey: Type.Optional(Type.Object({ privateKey: Type.String(), publicKey: Type.String() })),
    }),
  ),
})

/** What this computer remembers about a gateway. The cloud's tags are the truth about what exists. */
export type GatewayRecord = Static<typeof GatewayRecord>

type Deps = Pick<Computer, 'environment'>

const REMEDY = 'Delete the file and run "muster up", which rebuilds the gateway around its state volume.'

/** The folder with the records, their host keys and this computer's ssh key for gateways. */
export function gatewaysFolder({ environment }: Deps): string {
  return join(environment.configFolder, 'gateways')
}

/** Lists the gateways that this computer has set up, including unfinished ones. @throws {OperationError} bad-credentials-file */
export async function listGatewayRecords(deps: Deps): Promise<readonly GatewayRecord[]> {
  const names = await namesIn(gatewaysFolder(deps))
  const ids = names.flatMap((name) => /^(.+)\.json$/.exec(name)?.[1] ?? []).filter(isGatewayId)
  const records = await Promise.all(ids.toSorted().map((id) => readGatewayRecord(deps, id)))
  return records.filter((record) => record !== undefined)
}

/** Lists the gateways that belong to a coordinator. @throws {OperationError} bad-credentials-file */
export async function listGatewaysOf(deps: Deps, server: string): Promise<readonly GatewayRecord[]> {
  const records = await listGatewayRecords(deps)
  return records.filter((record) => coordinatorIdentity(record.server ?? '') === coordinatorIdentity(server))
}

/** Reads one record. @throws {OperationError} bad-credentials-file */
export function readGatewayRecord(deps: Deps, id: string): Promise<GatewayRecord | undefined> {
  return readPrivateFile(join(gatewaysFolder(deps), `${id}.json`), GatewayRecord, REMEDY)
}

/** Replaces a record atomically. */
export async function saveGatewayRecord(deps: Deps, record: GatewayRecord): Promise<void> {
  await writePrivateFile(join(gatewaysFolder(deps), `${record.id}.json`), record)
}

/** The files of a gateway's backup. */
export function backupPaths(deps: Deps, id: string) {
  const sealed = join(gatewaysFolder(deps), `${id}.backup`)
  return {
    sealed,
    /** Digest of what this CLI had seen at the last attempt. Without it, the backup is due. */
    attempt: `${sealed}.attempt`,
    /** The backup of a gateway that was removed from another computer. */
    retired: `${sealed}.old`,
  }
}

/** Forgets a gateway, its host keys and its backup. The sign-in to its coordinator is not affected. */
export async function removeGatewayRecord(deps: Deps, id: string): Promise<void> {
  for (const path of Object.values(backupPaths(deps, id))) await rm(path, { force: true })
  for (const suffix of ['known_hosts', 'json']) await rm(join(gatewaysFolder(deps), `${id}.${suffix}`), { force: true })
}
