import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { isGatewayId } from '@muster/clouds/cloud/gateway-names.ts'
import { GatewayPortsSchema, GatewaySetup } from '@muster/clouds/cloud/gateway-setup.ts'
import { coordinatorIdentity } from '@muster/protocol/api/pinned-url.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { type Static, Type } from 'typebox'
import type { Computer } from '../deps.ts'

const Settings = Type.Record(Type.String(), Type.String())

const GatewaySettings = Type.Object({
  /** The cloud account's ID and region. */
  identity: Type.String(),
  /** Where its credentials are sent, and a digest of how that server is verified. */
  endpoint: Type.Optional(Type.Object({ url: Type.String(), trust: Type.String() })),
  /** The file of `--credentials`, and the settings of `--set`. */
  credentials: Type.Optional(Type.String()),
  overrides: Settings,
  sshFrom: Type.Array(Type.String()),
  isOpen: Type.Boolean(),
  mayCopyCredential: Type.Boolean(),
})

/** The cloud account of a gateway, and what the user has chosen for it. */
export type GatewaySettings = Static<typeof GatewaySettings>

/** Validates a `GatewayRecord`. */
export const GatewayRecord = Type.Object({
  id: GatewaySetup.properties.gateway,
  /** The name of its cloud account on this computer. */
  cloudName: Type.String(),
  /**
   * How far this computer has got. Each phase is saved before its work begins.
   * - `planned`: it has an ID, and may have a network and a state volume
   * - `launching`: an instance is being requested, booted and installed, with the one-time host key. A rebuild returns here
   * - `enrolling`: it has its lasting host key, and its agent is being enrolled or reconfigured
   * - `ready`: its cloud has reported a catalog
   * - `removing`: the user has agreed to its deletion, so a repeated `down` needs no new consent for its data
   * - `removed`: its cloud has confirmed that it is gone. The ID and the settings remain, to find its clusters' volumes
   */
  phase: Type.Enum(['planned', 'launching', 'enrolling', 'ready', 'removing', 'removed']),
  hasCoordinator: Type.Boolean(),
  /** Whether it runs the agent of the cloud `own`, besides that of its cloud. */
  hasOwnCloud: Type.Optional(Type.Literal(true)),
  settings: Type.Optional(GatewaySettings),
  /** The clusters that `down` deletes with it. A repeated command finds them here once the coordinator is gone. */
  lastClusters: Type.Optional(Type.Array(Type.Object({ name: Type.String(), id: Type.Optional(Type.String()) }))),
  /** Marks the record of Muster 0.4.0's cloud "local", which has no gateway. It is kept, and otherwise ignored. */
  localPorts: Type.Optional(Type.Unknown()),
  /** The public host keys that the gateway may present. */
  hostKeys: Type.Array(Type.String()),
  addresses: Type.Optional(
    Type.Object({ public: Type.String(), private: Type.String(), ports: Type.Optional(GatewayPortsSchema) }),
  ),
  /** The private address at which its machines expect it. Set only during a setup. */
  expectedAddress: Type.Optional(Type.String()),
  /** The coordinator that its agent is enrolled with. */
  server: Type.Optional(Type.String()),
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

/** All that this computer remembers about a gateway. The cloud's tags are the truth about what exists. */
export type GatewayRecord = Static<typeof GatewayRecord>

const FORMAT = storedFormat('cli/gateway', GatewayRecord, {
  recovery:
    'Restore it from a backup, or move it out of the folder and run "muster up --gateway ID" with the ID in its name. That rebuilds the gateway around its state volume.',
})

type Deps = Pick<Computer, 'environment'>

/** Changes to a record. An undefined value removes its field. */
export type RecordChange = { readonly [Key in keyof GatewayRecord]?: GatewayRecord[Key] | undefined }

/** Applies changes to a record. */
export function changeRecord(record: GatewayRecord, change: RecordChange): GatewayRecord {
  return withoutUndefined({ ...record, ...change }) as GatewayRecord
}

/** Whether a gateway may have anything in its cloud, besides its clusters' volumes. */
export function isActive(record: GatewayRecord | undefined): boolean {
  return record !== undefined && record.phase !== 'removed'
}

/** The phase from which `up` carries on. After an interrupted `down`, whatever is left is set up again. */
export function setupPhaseOf(
  record: GatewayRecord | undefined,
): Exclude<GatewayRecord['phase'], 'removing' | 'removed'> {
  if (record === undefined || record.phase === 'removed') return 'planned'
  if (record.phase !== 'removing') return record.phase
  if (record.launch === undefined) return 'planned'
  return record.launch.hostKey === undefined ? 'enrolling' : 'launching'
}

/** The folder with the records, their host keys and this computer's ssh key for gateways. */
export function gatewaysFolder({ environment }: Deps): string {
  return join(environment.configFolder, 'gateways')
}

function pathOf(deps: Deps, id: string): string {
  return join(gatewaysFolder(deps), `${id}.json`)
}

function readAnyRecord(deps: Deps, id: string): Promise<GatewayRecord | undefined> {
  return readPrivateFile(pathOf(deps, id), FORMAT)
}

async function listAllRecords(deps: Deps): Promise<readonly GatewayRecord[]> {
  return (await readRecords(deps)).filter(({ localPorts }) => localPorts === undefined)
}

/** Finds the record of a cluster that Muster 0.4.0 has started with `--cloud local`, unless it has removed it. */
export async function findLocalCloudRecord(deps: Deps): Promise<GatewayRecord | undefined> {
  return (await readRecords(deps)).find(({ localPorts }) => localPorts !== undefined)
}

async function readRecords(deps: Deps): Promise<readonly GatewayRecord[]> {
  const names = await namesIn(gatewaysFolder(deps))
  const ids = names.flatMap((name) => /^(.+)\.json$/.exec(name)?.[1] ?? []).filter(isGatewayId)
  const records = await Promise.all(ids.toSorted().map((id) => readAnyRecord(deps, id)))
  return records.filter((record) => record !== undefined)
}

/** Reads each cloud's gateway, or else the one that it last had. @throws {OperationError} bad-credentials-file */
export async function readGatewaysByCloud(deps: Deps): Promise<Readonly<Record<string, GatewayRecord>>> {
  const records = (await listAllRecords(deps)).toSorted(
    (left, right) => left.cloudName.localeCompare(right.cloudName) || Number(isActive(left)) - Number(isActive(right)),
  )
  return Object.fromEntries(records.map((record) => [record.cloudName, record]))
}

/** Lists the active gateways. @throws {OperationError} bad-credentials-file */
export async function listGatewayRecords(deps: Deps): Promise<readonly GatewayRecord[]> {
  return (await listAllRecords(deps)).filter(isActive)
}

/** Lists the gateways that belong to a coordinator. @throws {OperationError} bad-credentials-file */
export async function listGatewaysOf(deps: Deps, server: string): Promise<readonly GatewayRecord[]> {
  const records = await listGatewayRecords(deps)
  return records.filter((record) => coordinatorIdentity(record.server ?? '') === coordinatorIdentity(server))
}

/** Reads the record of an active gateway. @throws {OperationError} bad-credentials-file */
export async function readGatewayRecord(deps: Deps, id: string): Promise<GatewayRecord | undefined> {
  const record = await readAnyRecord(deps, id)
  return isActive(record) ? record : undefined
}

/** Replaces a record atomically. */
export async function saveGatewayRecord(deps: Deps, record: GatewayRecord): Promise<void> {
  await writePrivateFile(pathOf(deps, record.id), record)
}

/** Changes the record of an active gateway, if this computer has one. */
export async function updateGatewayRecord(deps: Deps, id: string, change: RecordChange): Promise<void> {
  const record = await readGatewayRecord(deps, id)
  if (record !== undefined) await saveGatewayRecord(deps, changeRecord(record, change))
}

/** Saves what a gateway should be. Call it before anything carries its ID, so that an interrupted run finds that. */
export async function planGatewayRecord(
  deps: Deps,
  desired: Required<Pick<GatewayRecord, 'id' | 'cloudName' | 'hasCoordinator' | 'settings'>>,
): Promise<void> {
  const known = await readGatewayRecord(deps, desired.id)
  // From here on, only the phase shows that the agent still has the old settings.
  const isOutdated =
    known?.phase === 'ready' && !isDeepStrictEqual({ ...known.settings?.overrides }, { ...desired.settings.overrides })
  const record: GatewayRecord = {
    hostKeys: [],
    ...known,
    ...desired,
    phase: isOutdated ? 'enrolling' : setupPhaseOf(known),
  }
  await saveGatewayRecord(deps, changeRecord(record, { lastClusters: undefined }))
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

/** The file with the successors of a gateway's replaced host keys. */
export function replacedKeysPath(deps: Deps, id: string): string {
  return join(gatewaysFolder(deps), `${id}.replaced-keys`)
}

/** Records that a gateway is gone, and forgets its host keys and its backup, but not the sign-in to its coordinator. */
export async function recordRemoval(deps: Deps, id: string): Promise<void> {
  const hostKeys = [join(gatewaysFolder(deps), `${id}.known_hosts`), replacedKeysPath(deps, id)]
  for (const path of [...Object.values(backupPaths(deps, id)), ...hostKeys]) await rm(path, { force: true })
  const record = await readGatewayRecord(deps, id)
  if (record === undefined) return
  const { cloudName, settings } = record
  // A cloud remembers only its last gateway.
  for (const other of await listAllRecords(deps))
    if (other.cloudName === cloudName && !isActive(other)) await rm(pathOf(deps, other.id), { force: true })
  await saveGatewayRecord(deps, {
    id,
    cloudName,
    phase: 'removed',
    hasCoordinator: false,
    hostKeys: [],
    ...withoutUndefined({ settings }),
  })
}
