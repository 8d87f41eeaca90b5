import { describeResource } from '@muster/contexts/resources/describe.ts'
import {
  addressOf,
  type PackageResource,
  type RepositoryResource,
  type Resource,
} from '@muster/contexts/resources/resource.ts'
import { ApplyError } from '../apply-error.ts'
import { type Finding, type HandlerWarning, type NotDoneNote, UP_TO_DATE } from '../handlers/handler.ts'
import type { ManagedResource, PackagesTrace } from '../inventory/inventory.ts'
import { recordAdded } from '../inventory/inventory-draft.ts'
import type { TargetMachine } from '../machine.ts'
import type { Reported } from '../openings/reconcile-openings.ts'
import { findProgram } from '../programs/find-program.ts'
import { findConfiguredDaemons } from '../services/configured-daemons.ts'
import type { Absence } from './absent-software.ts'
import { resumeDaemons } from './daemons.ts'
import { startDeferredUnits } from './deferred-units.ts'
import { DRIVERS, findDriver } from './drivers.ts'
import { noteOf } from './failures.ts'
import { type Installation, installPackages } from './install.ts'
import { readInterrupted, writeInterrupted } from './interrupted.ts'
import {
  baseName,
  findProviders,
  formatNames,
  type InstalledPackages,
  isInstalled,
  type PackageDriver,
  type PackageFailure,
  type PackageHost,
} from './package-manager.ts'
import { inspectRepository } from './repository.ts'
import { waitForCloudInit, waitForLocks, waitForPreinstall } from './wait.ts'

/** The packages and repositories of one apply. Unlike other resources, they depend on the rest of the plan. */
export interface Software {
  /** Repairs and adopts the packages of an interrupted apply. Call it before pruning. */
  recover(machine: TargetMachine): Promise<void>
  inspectRepository(desired: RepositoryResource, machine: TargetMachine): Promise<Finding>
  /** Installs a package together with those that directly follow it. The result has nothing left to perform. */
  install(desired: PackageResource, machine: TargetMachine): Promise<Finding>
  /** Waits for cloud-init and for package locks. @returns a failure if a lock is never released */
  waitUntilIdle(machine: TargetMachine): Promise<PackageFailure | undefined>
  /** Starts the daemons of new and returning packages, except those that the plan starts itself. */
  startDaemons(machine: TargetMachine, reported: Reported): Promise<readonly HandlerWarning[]>
  /** Undefined unless packages that came up so far are absent without having failed. */
  absence(): Absence | undefined
}

/** Names that cannot be mistaken for an option or a local file, nor for apt's suffix that removes a package. */
const VALID_NAME = { apt: /^[a-z0-9][\w+.:*/~-]*(?<!-)$/i, dnf: /^(?!.*\.rpm$)[\w@/][\w+.:*/()@^~ -]*$/ }
const VALID_VERSION = /^[\w*][\w+.:~^*-]*$/

const SKIPPED: NotDoneNote = {
  reason: 'packages are only installed on a running machine',
  needsRoot: false,
  isSkipped: true,
}
const NEEDS_ROOT: NotDoneNote = { reason: 'only root can change packages', needsRoot: true }
const NO_MANAGER: NotDoneNote = {
  reason: 'this machine has neither apt nor dnf',
  needsRoot: false,
  hint: 'Use an image of a supported distribution, or one that already has the software.',
}

/**
 * @param resources - the whole plan
 * @param findUnmet - returns the note for a resource that needs one that has failed
 */
export function createSoftware(
  resources: readonly Resource[],
  findUnmet: (resource: Resource) => NotDoneNote | undefined,
): Software {
  const packages = resources.filter((resource) => resource.kind === 'package')
  const findings = new Map<string, Finding>()
  let hasWaited = false
  let hasResumed = false
  let absence: Absence | undefined

  async function waitUntilIdle(machine: TargetMachine): Promise<PackageFailure | undefined> {
    if (!canChange(machine)) return undefined
    if (!hasWaited) {
      await waitForCloudInit(machine)
      await waitForPreinstall(machine)
    }
    hasWaited = true
    return waitForLocks(machine)
  }

  /** Looks again after waiting, because cloud-init may have installed the same packages meanwhile. */
  async function findMissingWhenIdle(requests: readonly PackageResource[], machine: TargetMachine) {
    const missing = await findMissing(requests, machine)
    if (missing.length === 0 || !canChange(machine)) return { missing, locked: undefined }
    const locked = await waitUntilIdle(machine)
    return { missing: await findMissing(requests, machine), locked }
  }

  async function inspectNeededRepository(desired: RepositoryResource, machine: TargetMachine): Promise<Finding> {
    const address = addressOf(desired)
    const { missing } = await findMissingWhenIdle(packages, machine)
    const isNeeded = missing.some(({ needs }) => needs?.includes(address))
    if (desired.isOnDemand === true && !isNeeded) return UP_TO_DATE
    const driver = await findDriver(machine)
    const obstacle = findObstacle(machine, driver)
    if (driver === undefined || (desired.isOnDemand === true && obstacle !== undefined))
      return notDone(obstacle ?? NO_MANAGER)
    const isVerified = machine.setting.isLive && (missing.length > 0 || packages.length === 0)
    const finding = await inspectRepository(desired, machine, { driver, isVerified })
    if (finding.action === 'none') return finding
    if (obstacle === NEEDS_ROOT) return notDone(obstacle)
    await waitUntilIdle(machine)
    return finding
  }

  async function installBatch(batch: readonly PackageResource[], machine: TargetMachine): Promise<void> {
    const { missing, locked } = await findMissingWhenIdle(batch, machine)
    const driver = await findDriver(machine)
    for (const one of batch) findings.set(one.name, UP_TO_DATE)
    // A package that an earlier context has left belongs to this one now.
    for (const one of batch)
      if (!missing.includes(one) && machine.inventory.packages.has(one.name)) track(machine, one, [], true)
    const requests = missing.filter((one) => {
      const note = findUnmet(one) ?? findObstacle(machine, driver) ?? findInvalid(one, driver)
      const obstacle = note ?? (locked && noteOf(machine, one, locked))
      findings.set(one.name, obstacle === undefined ? { action: 'create' } : notDone(obstacle))
      if (obstacle?.isSkipped === true) absence = 'skipped'
      return obstacle === undefined
    })
    if (requests.length === 0 || driver === undefined) return
    if (machine.isPreview) absence = 'preview'
    else record(requests, await installPackages(machine, driver, requests), machine)
  }

  function record(requests: readonly PackageResource[], installation: Installation, machine: TargetMachine): void {
    const { failures, added, replaced } = installation
    for (const one of requests) {
      const failure = failures.get(one.name)
      if (failure !== undefined) findings.set(one.name, notDone(noteOf(machine, one, failure)))
      if (failure === undefined || failures.size === requests.length) track(machine, one, added, failure === undefined)
    }
    for (const { name } of packages.filter((one) => replaced.includes(one.name))) {
      const reason = 'it was removed, because it conflicts with another package of this context'
      findings.set(name, notDone({ reason, needsRoot: false, hint: 'Keep only one of them in the context.' }))
    }
    const first = requests.find(({ name }) => !failures.has(name))
    if (first === undefined || replaced.length === 0) return
    const message = `the installation removed the conflicting ${formatNames(replaced)}, which a rollback does not restore`
    findings.set(first.name, { action: 'create', warnings: [{ code: 'not-undoable', message }] })
  }

  return {
    waitUntilIdle,
    absence: () => absence,
    async recover(machine) {
      const interrupted = machine.setting.isLive ? await readInterrupted(machine.setting.stateDirectory) : undefined
      if (interrupted === undefined) return
      if (canChange(machine) && (await waitUntilIdle(machine)) === undefined) await repairInterrupted(machine)
      recordAdded(machine.inventory, interrupted.requested, interrupted.added)
    },
    inspectRepository: (desired, machine) => inspectNeededRepository(desired, machine).catch(notDoneBecause),
    async install(desired, machine) {
      if (!findings.has(desired.name)) {
        const rest = resources.slice(resources.findIndex((one) => addressOf(one) === addressOf(desired)))
        const end = rest.findIndex(({ kind }) => kind !== 'package')
        const batch = rest.slice(0, end === -1 ? undefined : end).filter((one) => one.kind === 'package')
        await installBatch(batch, machine).catch((error: unknown) => {
          for (const { name } of batch) findings.set(name, notDoneBecause(error))
        })
      }
      return findings.get(desired.name) ?? UP_TO_DATE
    },
    async startDaemons(machine, reported) {
      if (!hasResumed) await resumeDaemons(resources, machine, reported)
      hasResumed = true
      const managed = resources.flatMap((resource) => (resource.kind === 'service' ? resource.unit : []))
      return canChange(machine) ? startDeferredUnits(machine, managed, findConfiguredDaemons(resources)) : []
    },
  }
}

/** Repairs the package database after a crash. The packages stay on record until an apply has adopted them. */
export async function repairInterrupted(host: PackageHost): Promise<PackageFailure | undefined> {
  const { stateDirectory } = host.setting
  const interrupted = await readInterrupted(stateDirectory)
  if (interrupted === undefined) return undefined
  const failure = await DRIVERS[interrupted.manager].repair(host, interrupted.unfinished)
  if (failure === undefined) await writeInterrupted(stateDirectory, { ...interrupted, unfinished: [] })
  return failure
}

function canChange({ setting, isPreview }: TargetMachine): boolean {
  return setting.isLive && setting.isRoot && !isPreview
}

function findObstacle({ setting }: TargetMachine, driver: PackageDriver | undefined): NotDoneNote | undefined {
  if (!setting.isLive) return SKIPPED
  if (driver === undefined) return NO_MANAGER
  return setting.isRoot ? undefined : NEEDS_ROOT
}

function findInvalid({ name, version }: PackageResource, driver: PackageDriver | undefined): NotDoneNote | undefined {
  if (driver === undefined || (VALID_NAME[driver.name].test(name) && VALID_VERSION.test(version ?? '*')))
    return undefined
  const hint = 'Name a package from a repository. To install a file, use a script.'
  return { reason: `this is not a valid package name or version for ${driver.name}`, needsRoot: false, hint }
}

function notDone(note: NotDoneNote): Finding {
  return {
    action: 'none',
    notDone: [note],
    notes: [`${note.isSkipped === true ? 'skipped' : 'not done'}: ${note.reason}`],
  }
}

/** A package database that cannot be read must not keep accounts and keys from being created. @throws other errors */
function notDoneBecause(error: unknown): Finding {
  if (!(error instanceof ApplyError) || error.code !== 'command-failed') throw error
  return notDone({ reason: error.message, needsRoot: false, ...(error.hint === undefined ? {} : { hint: error.hint }) })
}

async function findMissing(
  requests: readonly PackageResource[],
  machine: TargetMachine,
): Promise<readonly PackageResource[]> {
  if (requests.length === 0) return []
  const driver = await findDriver(machine)
  // Only rpm can read its database, and the host's rpm never runs for a tree.
  const isReadable = driver !== undefined && (machine.setting.isLive || driver.name === 'apt')
  const installed: InstalledPackages = isReadable ? await driver.readInstalled(machine) : new Map()
  const missing: PackageResource[] = []
  for (const one of requests) if (!(await isSatisfied(one, installed, machine))) missing.push(one)
  return missing
}

async function isSatisfied(
  desired: PackageResource,
  installed: InstalledPackages,
  machine: TargetMachine,
): Promise<boolean> {
  if (findProviders(installed, desired.name) === undefined) {
    const trace = traceOf(machine.inventory.resources.get(addressOf(desired)))
    return trace?.version === (desired.version ?? '') && trace.added.every((name) => installed.has(name))
  }
  if (isInstalled(installed, desired)) return true
  // A half-installed package has its programs too.
  if (desired.providedBy === undefined || installed.has(baseName(desired.name))) return false
  return (await findProgram(machine.tree, desired.providedBy)) !== undefined
}

function traceOf(managed: ManagedResource | undefined): PackagesTrace | undefined {
  return managed?.traces.find((trace) => trace.of === 'packages')
}

/** Records in the inventory which packages were added for a request. */
function track(
  { inventory }: TargetMachine,
  request: Pick<PackageResource, 'name' | 'version'>,
  added: readonly string[],
  isComplete: boolean,
): void {
  if (added.length === 0 && !isComplete) return
  recordAdded(inventory, [request.name], added)
  const resource = { kind: 'package', origin: { plugin: 'packages' }, ...request } as const
  const address = addressOf(resource)
  const known = traceOf(inventory.resources.get(address))
  const all = [...new Set([...(known?.added ?? []), ...added])]
  const version = isComplete ? (request.version ?? '') : (known?.version ?? null)
  const traces = [{ of: 'packages', added: all, version } as const]
  inventory.resources.set(address, {
    address,
    kind: 'package',
    summary: describeResource(resource),
    specDigest: '',
    traces,
  })
}
