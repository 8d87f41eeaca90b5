import { constants, existsSync } from 'node:fs'
import { access, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { readKeyFile } from '../clusters/mesh/key-file.ts'
import type { CoordinatorConfig } from '../config.ts'
import { examineProviders } from '../providers/examine.ts'
import { examineAppliance, examineReleases } from '../releases/examine.ts'
import { hasServed } from '../store/database/serving-lock.ts'
import { SQLITE_FILE, type Store } from '../store/store.ts'
import { StoreError } from '../store/store-error.ts'
import { examineMail } from './examine-mail.ts'
import type { Finding } from './finding.ts'
import { createHealthCheck } from './health.ts'

/** A time before every release of this program; an earlier clock must be wrong. */
const EARLIEST_PLAUSIBLE_MS = Date.UTC(2026, 0, 1)

/** Runs all `doctor` checks. The coordinator does not need to be running. */
export async function examine(config: CoordinatorConfig, store: Store, clock: Clock): Promise<readonly Finding[]> {
  const dataFolder = config.store.kind === 'sqlite' ? config.store.folder : undefined
  let isEmpty: boolean
  try {
    isEmpty = (await store.verify()).applied.length === 0
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    // No other check of the store would mean anything.
    const refusal: Finding = {
      check: 'store',
      severity: 'error',
      detail: error.message,
      fix: error.hint ?? FIXES.store,
    }
    return [refusal, ...(await examineSettings(config, undefined, clock))]
  }
  const health = await createHealthCheck({ store, clock })()
  return [
    ...health.map(({ name, isOk, detail }): Finding => {
      if (name === 'migrations' && isEmpty)
        return { check: name, severity: 'ok', detail: 'will be applied on first start' }
      return isOk
        ? { check: name, severity: 'ok', detail }
        : { check: name, severity: 'error', detail, fix: FIXES[name] }
    }),
    await checkIntegrity(store),
    ...(dataFolder === undefined ? [] : [await checkPrivacy(join(dataFolder, SQLITE_FILE))]),
    ...(await examineSettings(config, store, clock)),
  ]
}

/** Whether a data folder has no database yet. */
export function isStoreMissing(dataFolder: string): boolean {
  return !existsSync(join(dataFolder, SQLITE_FILE)) && !hasServed(dataFolder)
}

/** Runs the checks that need no database, and creates nothing. */
export async function examineBeforeFirstStart(
  config: CoordinatorConfig,
  dataFolder: string,
  clock: Clock,
): Promise<readonly Finding[]> {
  return [await checkWritable(dataFolder), ...(await examineSettings(config, undefined, clock))]
}

async function checkWritable(dataFolder: string): Promise<Finding> {
  const check = 'store'
  let existing = resolve(dataFolder)
  while (!existsSync(existing)) existing = dirname(existing)
  try {
    await access(`${existing}/`, constants.W_OK)
    const fix = 'The first start creates one. If this coordinator has run before, check "data".'
    return { check, severity: 'warning', detail: `there is no store in ${dataFolder} yet`, fix }
  } catch (error) {
    return { check, severity: 'error', detail: messageOf(error), fix: FIXES.store }
  }
}

async function examineSettings(
  config: CoordinatorConfig,
  store: Store | undefined,
  clock: Clock,
): Promise<readonly Finding[]> {
  return [
    checkPublicUrl(config),
    await checkMesh(config, store),
    ...(await examineReleases(config.releases)),
    ...(config.applianceFolder === undefined ? [] : [await examineAppliance(config.applianceFolder)]),
    ...(await examineProviders(config, store, clock)),
    await examineMail(config.notifications, clock),
    checkClock(clock),
  ]
}

const FIXES = {
  store: 'Check that the store is reachable and that this user has access to it.',
  migrations: 'Run `muster-coordinator migrate`.',
  disk: 'Free up space on the data folder’s disk.',
} as const

async function checkIntegrity(store: Store): Promise<Finding> {
  const [problem] = await store.integrity()
  if (problem === undefined) return { check: 'integrity', severity: 'ok', detail: 'no corruption found' }
  return { check: 'integrity', severity: 'error', detail: problem, fix: 'Restore the latest backup into a new folder.' }
}

async function checkPrivacy(file: string): Promise<Finding> {
  const { mode } = await stat(file)
  const shown = (mode & 0o777).toString(8).padStart(3, '0')
  if ((mode & 0o077) === 0) return { check: 'privacy', severity: 'ok', detail: `${file} has mode ${shown}` }
  return { check: 'privacy', severity: 'error', detail: `${file} has mode ${shown}`, fix: `chmod 600 ${file}` }
}

function checkPublicUrl({ publicUrl, listen }: CoordinatorConfig): Finding {
  const check = 'public-url'
  const isLocal = /^(127\.|localhost$|::1$)/.test(listen.host)
  if (publicUrl === undefined && isLocal) return { check, severity: 'ok', detail: 'reachable from this machine only' }
  if (publicUrl?.startsWith('https:')) return { check, severity: 'ok', detail: publicUrl }
  return {
    check,
    severity: 'warning',
    detail: publicUrl === undefined ? 'not set' : `${publicUrl} is not encrypted`,
    fix: 'Put a TLS proxy in front and set "public-url" to its https address.',
  }
}

/** Checks that the mesh key is the one that the clusters trust. */
async function checkMesh({ mesh, store: location }: CoordinatorConfig, store: Store | undefined): Promise<Finding> {
  const check = 'mesh'
  if (mesh === undefined) {
    if (location.kind === 'sqlite') return { check, severity: 'ok', detail: 'off' }
    const fix = 'Set "mesh-key-file" on one of the coordinators, or set "mesh = off".'
    return { check, severity: 'warning', detail: 'off, because "mesh-key-file" is not set', fix }
  }
  const fix = `Restore the key: copy FILE.mesh-key from a backup to ${mesh.keyFile}. If it is lost, the owners must deploy these clusters again.`
  try {
    const seed = await readKeyFile(mesh.keyFile)
    const peer = seed === undefined ? undefined : createIdentity(seed).peer
    const isMigrated = store !== undefined && (await store.migrations()).pending.length === 0
    const clusters = isMigrated ? await store.read.clusters.allSigned() : []
    const foreign = clusters.filter(({ coordinator }) => coordinator !== peer).length
    if (foreign > 0) return { check, severity: 'error', detail: `${foreign} clusters trust a different key`, fix }
    return { check, severity: 'ok', detail: peer ?? 'the key will be generated on first start' }
  } catch (error) {
    return { check, severity: 'error', detail: messageOf(error), fix }
  }
}

function checkClock(clock: Clock): Finding {
  const detail = new Date(clock.now()).toISOString()
  if (clock.now() >= EARLIEST_PLAUSIBLE_MS) return { check: 'clock', severity: 'ok', detail }
  return { check: 'clock', severity: 'error', detail, fix: 'Set the clock of this machine; sessions depend on it.' }
}
