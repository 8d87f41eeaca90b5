import { hash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { rename, stat } from 'node:fs/promises'
import { GATEWAY_HOST_KEY, GatewayBackup, MAX_GATEWAY_MESSAGE_CHARS } from '@muster/clouds/cloud/gateway-setup.ts'
import { IMAGE_KIND } from '@muster/clouds/cloud/infrastructure.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { encodeJson } from '@muster/protocol/encoding/json.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { openSealed, sealFor } from '@muster/protocol/orders/sealed.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { damagedData } from '@muster/protocol/stored/stored-error.ts'
import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { retry } from '@muster/protocol/time/retry.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'
import { callGateway } from '../access/gateway-commands.ts'
import { backupPaths, type GatewayRecord, listGatewayRecords } from '../access/gateway-records.ts'
import type { GatewayDeps } from '../deps.ts'
import type { GatewayJob } from '../gateway-job.ts'
import type { Survey } from './survey.ts'

/*
 * Machines trust only the keys that their cloud agent had, and a client refuses a coordinator that is older than what it
 * has seen. So this computer keeps a backup of each gateway, and renews it whenever it has seen a signed change.
 */

const RECOVERY = 'Run "muster up" on another linked computer, or move the file out of its folder.'
const BACKUP = storedFormat('cli/gateway-backup', GatewayBackup, { recovery: RECOVERY })

/**
 * Renews the backups that are outdated. A gateway that fails causes a warning.
 *
 * @param forced - ID of a gateway that may have changes which this computer has not seen
 */
export async function refreshBackups(deps: GatewayDeps, forced?: string): Promise<void> {
  // The commands that need a damaged record report it.
  const records = await listGatewayRecords(deps).catch(() => [])
  const refresh = (record: GatewayRecord) =>
    refreshBackup(deps, record, record.id === forced).catch((error: unknown) => {
      if (deps.signal.aborted) return
      deps.emit({
        type: 'warning',
        message: `the gateway of ${record.cloudName} was not backed up; "muster up" tries again. ${messageOf(error)}`,
      })
    })
  await Promise.all(records.map(refresh))
}

async function refreshBackup(deps: GatewayDeps, record: GatewayRecord, isForced: boolean): Promise<void> {
  if (record.server === undefined || record.phase !== 'ready' || deps.signal.aborted) return
  // The first account that this computer used at the coordinator.
  const [client] = await deps.device.listClients(record.server)
  if (client === undefined) return
  const paths = backupPaths(deps, record.id)
  const lists = record.hasCoordinator ? Object.entries(client.lists ?? {}).toSorted() : []
  const seen = hash('sha256', JSON.stringify([client.keyring.version, lists]))
  if (!isForced && (await readIfPresent(paths.attempt)) === seen) return
  try {
    const backup = await callGateway(deps, record, 'backup', {})
    const recipients = client.keyring.clients.map(({ sealing }) => sealing)
    await replaceFile(paths.sealed, await sealFor(recipients, encodeJson(backup), 2 * MAX_GATEWAY_MESSAGE_CHARS))
  } finally {
    // Also after a failure, so that an unreachable gateway does not delay every command.
    if (!deps.signal.aborted) await replaceFile(paths.attempt, seen)
  }
}

/** Decrypts this computer's backup of a gateway, if it has one. @throws {StoredDataError} */
export async function readBackup(deps: GatewayDeps, gateway: string): Promise<GatewayBackup | undefined> {
  const path = backupPaths(deps, gateway).sealed
  if (!existsSync(path)) return undefined
  const sealed = await readIfPresent(path)
  for (const { party } of await deps.device.listClients()) {
    const bytes = await openSealed(new Secret(party.sealing), sealed).catch(() => undefined)
    if (bytes !== undefined) return decodeStored(BACKUP, bytes, path)
  }
  throw damagedData(path, "none of this computer's keys can decrypt it", RECOVERY)
}

/** The part of this computer's backup that has a gateway's host key. @throws as `readBackup` */
export async function readHostKeyFiles(deps: GatewayDeps, gateway: string): Promise<GatewayJob['hostKeyFiles']> {
  const backup = await readBackup(deps, gateway)
  return (
    backup && Object.fromEntries(Object.entries(backup.files).filter(([path]) => path.startsWith(GATEWAY_HOST_KEY)))
  )
}

/** Explains what restoring this computer's backup of a coordinator undoes. */
export async function formatRestoreWarning(deps: GatewayDeps, gateway: string): Promise<string> {
  const { mtime } = await stat(backupPaths(deps, gateway).sealed)
  return [
    `the backup is from ${formatTime(mtime.toISOString())}. Users, keys, devices and tokens that were removed since then have access again.`,
    'Check "muster cluster user list CLUSTER", "muster device list" and "muster api tokens".',
    "If a cluster's definition was changed since then, deploy that change again, or its head may start no workers.",
  ].join(' ')
}

/**
 * Checks a gateway that has no state volume, before anything is created.
 *
 * @throws {OperationError} not-found - it has machines, which would not accept new keys; as `readBackup`
 */
export async function checkLostState(deps: GatewayDeps, job: GatewayJob, { hasMachines }: Survey): Promise<void> {
  const { gateway } = job.spec
  const { sealed, retired } = backupPaths(deps, gateway)
  if (hasMachines && (await readBackup(deps, gateway)) === undefined) {
    throw new OperationError(
      'not-found',
      `The gateway of ${job.cloudName} has lost its state volume, and this computer has no backup of it`,
      {
        hint: 'Its machines keep running. Run "muster up" on another linked computer. Or let the jobs finish, then run "muster down" and "muster up": your volumes are kept.',
      },
    )
  }
  // After `down` on another computer, this backup would bring the deleted clusters back.
  if (!hasMachines && existsSync(sealed) && (await wasTakenDown(deps, job))) await rename(sealed, retired)
}

/** Whether nothing is left of a gateway that has no machines. In an existing network, only its coordinator can tell. */
async function wasTakenDown(deps: GatewayDeps, { spec, infrastructure, coordinator, cloudName }: GatewayJob) {
  const resources = await retry(deps, (signal) => infrastructure.list(signal))
  // An imported image outlives `down`, and this very run may have imported it.
  if (resources.some(({ gateway, kind }) => gateway === spec.gateway && kind !== IMAGE_KIND)) return false
  if (coordinator.type === 'own') return true
  const api = await deps.device.open(coordinator.server)
  const clouds = await allItems((page) => api.clouds.list(page), { signal: deps.signal })
  return !clouds.some(({ name, owner }) => owner === undefined && name === cloudName)
}
