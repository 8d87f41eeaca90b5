import { existsSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { gunzipSync, gzipSync } from 'node:zlib'
import { GATEWAY_FORMAT } from '@muster/clouds/cloud/gateway-names.ts'
import { type GatewayBackup, gatewayCoordinatorCommand } from '@muster/clouds/cloud/gateway-setup.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { openRegular, readUpTo } from '@muster/runtime/files/read-file.ts'
import { installError, runTool, tryTool } from './host.ts'
import { INSTALLED_SETUP, ON_VOLUME } from './layout.ts'
import { isStateMounted } from './state-volume.ts'

const DATABASE = `${ON_VOLUME.coordinator}/muster.sqlite`
const SNAPSHOT = `${ON_VOLUME.coordinator}/snapshot`
/** It has its own name, because a backup may be made between two attempts at an upgrade. */
const UPGRADE_SNAPSHOT = `${ON_VOLUME.coordinator}/before-upgrade`
const AGENT_FOLDERS = [ON_VOLUME.agent, ON_VOLUME.ownAgent]
/** A file is compressed in memory, and a gateway may have only 1 GiB. */
const MAX_FILE_BYTES = 128 * 1024 * 1024

/**
 * What a backup contains. The cloud credential is issued anew. The agent's journal is left out on purpose: an agent
 * without one adopts all of its machines, whereas an old one would make it delete the workers launched since.
 */
export const BACKUP_FILES = [
  ON_VOLUME.hostKey,
  `${ON_VOLUME.hostKey}.pub`,
  ON_VOLUME.successions,
  ON_VOLUME.authorizedKeys,
  ON_VOLUME.removal,
  ...AGENT_FOLDERS.flatMap((folder) =>
    ['mesh.key', 'sealing.key', 'successions', 'enrollment.json', 'keyring-pins.json'].map(
      (name) => `${folder}/${name}`,
    ),
  ),
  ...['mesh.key', 'tls.pem'].map((name) => `${ON_VOLUME.coordinator}/${name}`),
  DATABASE,
]

async function removeSnapshot(path = SNAPSHOT): Promise<void> {
  for (const end of ['', '.json', '.mesh-key']) await rm(path + end, { force: true })
}

/** Deletes what `withDatabaseSnapshot` has saved. Call it once an installation works. */
export function removeUpgradeSnapshot(): Promise<void> {
  return removeSnapshot(UPGRADE_SNAPSHOT)
}

/**
 * Runs an upgrade. If that fails, the coordinator is stopped and gets its database back, because an older version
 * refuses a migrated one.
 */
export async function withDatabaseSnapshot<T>(upgrade: () => Promise<T>): Promise<T> {
  // An incomplete attempt may have migrated the database already, so its snapshot is kept.
  if (existsSync(INSTALLED_SETUP) || !existsSync(UPGRADE_SNAPSHOT)) {
    await removeUpgradeSnapshot()
    // A coordinator that cannot make one may be what the upgrade repairs.
    if (existsSync(DATABASE)) await tryTool(gatewayCoordinatorCommand(['backup', UPGRADE_SNAPSHOT]))
  }
  try {
    return await upgrade()
  } catch (error) {
    if (!existsSync(UPGRADE_SNAPSHOT)) throw error
    await runTool(['systemctl', 'stop', 'muster-coordinator'])
    for (const end of ['-wal', '-shm']) await rm(DATABASE + end, { force: true })
    await rename(UPGRADE_SNAPSHOT, DATABASE)
    await removeUpgradeSnapshot()
    throw error
  }
}

/** Reads the gateway's keys, and a snapshot of its coordinator's database. @throws {AgentError} install-failed */
export async function backUpState(): Promise<GatewayBackup> {
  if (!existsSync(ON_VOLUME.version)) throw installError('The state volume is not mounted, or is blank')
  await removeSnapshot()
  if (existsSync(DATABASE)) await runTool(gatewayCoordinatorCommand(['backup', SNAPSHOT]))
  try {
    const files: Record<string, string> = {}
    for (const path of BACKUP_FILES) {
      // This runs as root, so it must not follow a link that a service has put into its folder.
      const opened = await openRegular(path === DATABASE ? SNAPSHOT : path)
      if (opened === undefined) continue
      await using file = opened.handle
      if (opened.sizeBytes > MAX_FILE_BYTES) throw installError(`${path} is too large to back up`)
      files[path] = gzipSync(await readUpTo(file, MAX_FILE_BYTES)).toString('base64')
    }
    return { format: GATEWAY_FORMAT, files }
  } finally {
    await removeSnapshot()
  }
}

/**
 * Restores a backup onto a state volume that was never installed. `installGateway` then sets the files' owners.
 *
 * @throws {AgentError} install-failed
 */
export async function restoreState({ files }: GatewayBackup): Promise<void> {
  if (!(await isStateMounted()) || existsSync(ON_VOLUME.version))
    throw installError('A backup can be restored only onto a blank state volume')
  // An interrupted installation may have given these folders to the agents already, and would not do so again.
  for (const folder of AGENT_FOLDERS) await rm(folder, { recursive: true, force: true })
  for (const path of BACKUP_FILES) {
    const content = files[path]
    if (content !== undefined)
      await replaceFile(path, gunzipSync(Buffer.from(content, 'base64'), { maxOutputLength: MAX_FILE_BYTES }))
  }
}
