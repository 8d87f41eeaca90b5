import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { PackageResource } from '@muster/contexts/resources/resource.ts'
import type { TargetMachine } from '../machine.ts'
import { retryTransient } from './failures.ts'
import {
  findProviders,
  formatNames,
  type InstalledPackages,
  isInstalled,
  type PackageDriver,
  type PackageFailure,
} from './package-manager.ts'
import { waitForLocks } from './wait.ts'

/** Disk space that the package manager cannot use up, so that accounts, keys and the journal can still be written. */
const RESERVE_BYTES = 4 * 1024 * 1024

/** The result of `installPackages`. */
export interface Installation {
  /** By requested name. All other requests are installed. */
  readonly failures: ReadonlyMap<string, PackageFailure>
  /** Packages that are new on the machine, including dependencies. */
  readonly added: readonly string[]
  /** Packages that the package manager removed because they conflict with the new ones. */
  readonly replaced: readonly string[]
}

interface Job {
  readonly machine: TargetMachine
  readonly driver: PackageDriver
  readonly failures: Map<string, PackageFailure>
  /** Requests that were installed. They are repeated in later transactions, so that these cannot remove them. */
  readonly done: PackageResource[]
  /** Packages that the journal lists as added. */
  readonly journaled: Set<string>
  isRefreshed: boolean
  refreshFailure?: PackageFailure | undefined
  /** Whether all retries have failed once. Later transactions then get a single attempt. */
  isMirrorDown: boolean
}

/**
 * Installs packages in one transaction. If that fails, it isolates the packages at fault and installs the others.
 * @throws {ApplyError} aborted, and errors of the journal
 */
export async function installPackages(
  machine: TargetMachine,
  driver: PackageDriver,
  requests: readonly PackageResource[],
): Promise<Installation> {
  const job: Job = {
    machine,
    driver,
    failures: new Map(),
    done: [],
    journaled: new Set(),
    isRefreshed: false,
    isMirrorDown: false,
  }
  await driver.repair(machine, [])
  const before = await driver.readInstalled(machine)
  await installGroup(job, requests)
  const after = await driver.readInstalled(machine)
  const replaced = [...before.keys()].filter((name) => !after.has(name))
  await journalIrreversible(machine, 'removal', replaced)
  await journalIrreversible(machine, 'upgrade', listUpgraded(before, after))
  return { failures: job.failures, added: [...job.journaled].filter((name) => after.has(name)), replaced }
}

function listUpgraded(before: InstalledPackages, after: InstalledPackages): readonly string[] {
  const isUpgraded = (name: string) => after.get(name)?.versions.join() !== before.get(name)?.versions.join()
  // rpm lists signing keys as versions of this package.
  return [...before.keys()].filter((name) => name !== 'gpg-pubkey' && after.has(name) && isUpgraded(name))
}

async function journalIrreversible(machine: TargetMachine, action: string, names: readonly string[]): Promise<void> {
  if (names.length > 0) await machine.effect({ what: `${action} of ${formatNames(names)}`, undo: [] }, async () => {})
}

async function installGroup(job: Job, group: readonly PackageResource[]): Promise<void> {
  if (group.length === 0) return
  const { machine, driver } = job
  const failure = await transact(job, group)
  const installed = await driver.readInstalled(machine)
  // The database decides: a package manager also fails for the sake of packages that were broken before.
  const isDone = (one: PackageResource) =>
    findProviders(installed, one.name) === undefined ? failure === undefined : isInstalled(installed, one)
  job.done.push(...group.filter(isDone))
  const missing = group.filter((one) => !isDone(one))
  const cause = failure ?? { kind: 'other', message: `${driver.name} succeeded without installing it`, culprits: [] }
  const parts = failure === undefined ? [] : split(missing, failure)
  for (const one of missing) if (!parts.flat().includes(one)) job.failures.set(one.name, cause)
  for (const part of parts) await installGroup(job, part)
}

/** Returns the smaller groups that are worth trying after a failure. Packages in none of them have failed. */
function split(group: readonly PackageResource[], failure: PackageFailure): readonly (readonly PackageResource[])[] {
  if (group.length < 2 || failure.kind === 'disk-full' || failure.kind === 'locked') return []
  const others = group.filter(({ name }) => !failure.culprits.includes(name))
  const culprits = group.filter((one) => !others.includes(one))
  // Several culprits are tried one by one, so that each is reported with its own message.
  const singles = culprits.length > 1 && failure.kind !== 'mirror' ? culprits.map((one) => [one]) : []
  if (culprits.length > 0) return [others, ...singles]
  if (failure.kind === 'mirror') {
    // Each attempt may take a timeout, so only the packages of different repositories are separated.
    const byRepository = [...Map.groupBy(group, ({ needs = [] }) => needs.join()).values()]
    return byRepository.length > 1 ? byRepository : []
  }
  const half = Math.ceil(group.length / 2)
  return [group.slice(0, half), group.slice(half)]
}

/** Downloads first, so that the journal can list the packages before anything changes. */
async function transact(job: Job, group: readonly PackageResource[]): Promise<PackageFailure | undefined> {
  const { machine, driver, done, journaled } = job
  const requests = [...done, ...group]
  let names: readonly string[] = []
  const download = async () => {
    const locked = await waitForLocks(machine)
    if (locked !== undefined) return locked
    if (!job.isRefreshed) {
      machine.report('updating the package lists')
      job.refreshFailure = await driver.refresh(machine)
    }
    const result = await driver.download(machine, requests)
    const failed = 'failure' in result ? explain(result.failure, job.refreshFailure) : undefined
    names = 'names' in result ? result.names : []
    // A mirror may also fail because it has replaced the files that the lists name.
    job.isRefreshed = job.isMirrorDown || (failed?.kind !== 'mirror' && failed?.kind !== 'locked')
    return failed
  }
  const failure = await withReserve(machine, () => (job.isMirrorDown ? download() : retryTransient(machine, download)))
  if (failure?.kind === 'mirror') Object.assign(job, { isMirrorDown: true, isRefreshed: true })
  if (failure?.kind === 'disk-full') await driver.clean(machine)
  if (failure !== undefined) return failure
  const installed = await driver.readInstalled(machine)
  const added = names.filter((name) => !installed.has(name))
  for (const name of added) journaled.add(name)
  const change = { manager: driver.name, requested: group.map(({ name }) => name), added }
  return machine.changePackages(change, async () => {
    const failed =
      (await waitForLocks(machine)) ?? (await withReserve(machine, () => driver.install(machine, requests)))
    if (failed?.kind === 'disk-full') await driver.clean(machine)
    if (failed !== undefined && failed.kind !== 'locked') await driver.repair(machine, added)
    return failed
  })
}

/** A package is also unknown if the list that has it could not be fetched, which is then the real cause. */
function explain(failure: PackageFailure, stale: PackageFailure | undefined): PackageFailure {
  if (stale === undefined || failure.kind !== 'unknown-package') return failure
  return { ...failure, kind: stale.kind, message: `${stale.message} ${failure.message}` }
}

async function withReserve<T>({ setting }: TargetMachine, work: () => Promise<T>): Promise<T> {
  const path = join(setting.stateDirectory, 'reserved-space')
  // On a disk that is nearly full, the part that fits is the reserve.
  await writeFile(path, new Uint8Array(RESERVE_BYTES), { mode: 0o600 }).catch(() => undefined)
  try {
    return await work()
  } finally {
    await rm(path, { force: true })
  }
}
