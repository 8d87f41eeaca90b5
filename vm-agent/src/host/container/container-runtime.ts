import { existsSync } from 'node:fs'
import { chmod, mkdir, rm, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { DEFAULT_WIREGUARD_PORT } from '@muster/protocol/wire/clusters/network.ts'
import { removeFile, replaceFile, syncPath } from '@muster/runtime/files/durable-file.ts'
import { namesIn, readIfPresent } from '@muster/runtime/files/read-file.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { Type } from 'typebox'
import { createDiskTree } from '../../apply/filesystem/disk-tree.ts'
import { aptDriver } from '../../apply/packages/apt.ts'
import type { PackageHost } from '../../apply/packages/package-manager.ts'
import { type ProxyVariables, readProxyVariables } from '../../apply/packages/proxy.ts'
import { readStateRecord, writeStateRecord } from '../../machine/state-file.ts'
import { HostError } from '../host-error.ts'
import type { InstanceRuntime, LendingLimits } from '../instance-runtime.ts'
import { BASE, BUILT_AT_FILE, buildBaseImage, DEFAULT_MIRROR, discardBuild, readBuiltAt } from './base-image.ts'
import { findGpus, openGpus } from './gpus.ts'
import { renderGuestFiles } from './guest-files.ts'
import { listPortUsers, readHostFacts, readResources } from './host-facts.ts'
import { findMissingSoftware, installMissingSoftware } from './host-packages.ts'
import { createHostRunner, type RunOnHost, stepFailed } from './host-programs.ts'
import {
  type ContainerSpec,
  renderSupervisor,
  runtimeFolderOf,
  SILENCE_TIMEOUT_SECONDS,
  SUPERVISOR_FILE,
  startCommandOf,
  unitsOf,
} from './supervisor.ts'
import { allot, checkFreeSpace, decideSurvey } from './survey.ts'

/** The runtime's folder, within the state directory. */
export const CONTAINERS_FOLDER = 'containers'
const MAX_IMAGE_AGE_MS = 30 * DAY_MS
/** Timeout for starting or stopping units. It exceeds their own. */
const UNIT_TIMEOUT_MS = 150_000
const DISK_TIMEOUT_MS = 900_000
const CONSOLE_LINES = 200
/** A name becomes part of paths that are deleted, and of unit names. */
const INSTANCE_NAME = /^muster-[a-z0-9]{20}$/
const INSTANCE_FOLDERS = { worker: 'instances', fixed: 'fixed' } as const
const RECORD_FILE = 'instance.json'

/** Written last when an instance is created, and removed first when it is deleted. */
const InstanceRecord = Type.Object({
  /** When its base image was built, in epoch milliseconds. */
  builtAt: Type.Number(),
  diskGiB: Type.Integer(),
  /** The number of GPUs at its creation, which its cluster expects. */
  gpuCount: Type.Integer(),
  /** Whether its last boot had another number. */
  hasOtherGpus: Type.Boolean(),
})
const RECORD_FORMAT = storedFormat('vm-agent/container', InstanceRecord, {
  recovery: 'Restore it from a backup, or move it out of the folder. The container and its disk are then deleted.',
})

/** A gateway's or a head's container. What the machine lends to its worker does not apply to it. */
export interface FixedContainer extends Pick<ContainerSpec, 'memoryMiB' | 'ports' | 'mounts'> {
  readonly diskGiB: number
}

/** Dependencies of `createContainerRuntime`. */
export interface ContainerRuntimeDeps {
  /** The agent's state directory, which must exist. */
  readonly stateDir: string
  readonly limits: () => LendingLimits
  /** Makes this the runtime of a server's fixed instances. It shares only the base image with that of the worker. */
  readonly fixed?: (name: string) => Promise<FixedContainer>
  readonly clock: Clock
  readonly log: Log
  /** The agent's own proxy variables. They override those of /etc/environment and apt. */
  readonly proxy?: ProxyVariables
  /** @default SILENCE_TIMEOUT_SECONDS */
  readonly silenceTimeoutSeconds?: number
}

/** Runs instances as Debian 13 containers, with systemd-nspawn and pasta. See the README in this folder. */
export function createContainerRuntime(deps: ContainerRuntimeDeps): InstanceRuntime {
  const { stateDir, limits, clock, log, silenceTimeoutSeconds = SILENCE_TIMEOUT_SECONDS } = deps
  const root = join(stateDir, CONTAINERS_FOLDER)
  const instances = join(root, INSTANCE_FOLDERS[deps.fixed === undefined ? 'worker' : 'fixed'])
  const packageState = join(root, 'package-manager')
  const tree = createDiskTree('/')
  let renewalFailedAt = Number.NEGATIVE_INFINITY

  const folderOf = (name: string) => {
    if (INSTANCE_NAME.test(name)) return join(instances, name)
    throw new HostError('host-failed', `${JSON.stringify(name)} is not the name of an instance`)
  }
  const listFolders = async () => (await namesIn(instances)).filter((name) => INSTANCE_NAME.test(name))
  const readRecord = (name: string) => readStateRecord(join(folderOf(name), RECORD_FILE), RECORD_FORMAT)
  const readRecords = async () => {
    const entries = await Promise.all(
      (await listFolders()).map(async (name) => ({ name, record: await readRecord(name) })),
    )
    return entries.flatMap(({ name, record }) => (record === undefined ? [] : [{ name, ...record }]))
  }
  const isRunning = (name: string) => existsSync(runtimeFolderOf(name))
  const packageHost = (signal: AbortSignal, report: (step: string) => void = () => undefined): PackageHost => ({
    setting: {
      path: SYSTEM_PATH,
      clock,
      random: systemRandom,
      signal,
      stateDirectory: packageState,
      proxy: deps.proxy,
    },
    tree,
    report,
  })
  const readProxy = async (host: PackageHost): Promise<ProxyVariables> => {
    const ofApt = await aptDriver.readProxy(host, new URL(DEFAULT_MIRROR.main))
    return { ...(ofApt !== undefined && { http_proxy: ofApt }), ...(await readProxyVariables(host)) }
  }
  const readJournal = async (run: RunOnHost, name: string) => {
    const units = unitsOf(name).map((unit) => `--unit=${unit}`)
    return (await run(['journalctl', '--quiet', '--all', '--output=cat', `--lines=${CONSOLE_LINES}`, ...units])).output
  }

  const stop: InstanceRuntime['stop'] = async (name, signal) => {
    if (!existsSync(folderOf(name))) return
    const run = createHostRunner(clock, signal)
    // It also fails for a unit that is gone.
    const { output } = await run(['systemctl', 'stop', ...unitsOf(name)], UNIT_TIMEOUT_MS)
    if (isRunning(name)) throw stepFailed('stop the container', output, `See: journalctl -u ${name}`)
  }

  const remove: InstanceRuntime['delete'] = async (name, signal) => {
    await stop(name, signal)
    await removeFile(join(folderOf(name), RECORD_FILE))
    await rm(folderOf(name), { recursive: true, force: true })
  }

  /** Removes the disks of instances whose creation or deletion was interrupted. */
  const removeLeftovers = async (signal: AbortSignal) => {
    for (const name of await listFolders()) if ((await readRecord(name)) === undefined) await remove(name, signal)
  }

  return {
    stop,
    delete: remove,

    async survey(uids, signal) {
      const run = createHostRunner(clock, signal)
      return decideSurvey({
        facts: await readHostFacts(run, uids),
        resources: await readResources(existsSync(root) ? root : stateDir),
        software: await findMissingSoftware(tree),
        gpus: await findGpus(run, limits().gpus),
        limits: limits(),
        uids,
        folder: root,
        hasBaseImage: (await readBuiltAt(root)) !== undefined,
        usedGiB: (await readRecords())[0]?.diskGiB,
      })
    },

    async prepare(report, signal) {
      const host = packageHost(signal, report)
      await mkdir(root, { recursive: true, mode: 0o700 })
      await removeLeftovers(signal)
      await installMissingSoftware(host)
      const builtAt = await readBuiltAt(root)
      const isDue = (since: number) => clock.now() - since > MAX_IMAGE_AGE_MS && clock.now() - renewalFailedAt > DAY_MS
      if (builtAt !== undefined && !isDue(builtAt)) return
      report('downloading Debian 13')
      try {
        await buildBaseImage(createHostRunner(clock, signal), root, await readProxy(host), clock.now())
      } catch (error) {
        if (builtAt === undefined || !(error instanceof HostError)) throw error
        renewalFailedAt = clock.now()
        log.warn({ reason: messageOf(error) }, 'cannot renew the base image; using the old one for another day')
      }
    },

    async list() {
      const builtAt = await readBuiltAt(root)
      return (await readRecords()).map(({ name, diskGiB, hasOtherGpus, ...record }) => ({
        name,
        isRunning: isRunning(name),
        isOutdated: record.builtAt !== builtAt || hasOtherGpus || diskGiB !== (limits().diskGiB ?? diskGiB),
      }))
    },

    async create({ name, userData }, signal) {
      if ((await readRecord(name)) !== undefined) return
      await removeLeftovers(signal)
      const builtAt = await readBuiltAt(root)
      if (builtAt === undefined) throw new HostError('host-failed', 'The base image is missing')
      const [run, folder, resources] = [createHostRunner(clock, signal), folderOf(name), await readResources(root)]
      const { diskGiB } = (await deps.fixed?.(name)) ?? allot(resources, limits(), undefined)
      const problem = checkFreeSpace(resources.freeGiB, diskGiB)
      if (problem !== undefined) throw new HostError('host-unsuitable', problem.message, problem)
      await replaceFile(join(folder, 'shared/user-data'), userData.reveal())
      await chmod(join(folder, 'shared'), 0o755)
      await mkdir(join(folder, 'root'))
      await createDisk(run, join(folder, 'disk.raw'), diskGiB, join(root, BASE))
      const gpuCount = (await findGpus(run, limits().gpus)).devices.length
      await writeStateRecord(join(folder, RECORD_FILE), { builtAt, diskGiB, gpuCount, hasOtherGpus: false })
    },

    async start(name, signal) {
      const [run, folder, record] = [createHostRunner(clock, signal), folderOf(name), await readRecord(name)]
      if (record === undefined) throw new HostError('host-failed', `The instance ${name} does not exist`)
      if (isRunning(name) || (await isGoingDown(run))) return
      await stop(name, signal)
      const { cpus, memoryMiB } = allot(await readResources(root), limits(), record.diskGiB)
      const lent = await findGpus(run, limits().gpus)
      for (const warning of lent.warnings) log.warn({}, warning)
      const hasOtherGpus = lent.devices.length !== record.gpuCount
      if (hasOtherGpus !== record.hasOtherGpus)
        await writeStateRecord(join(folder, RECORD_FILE), { ...record, hasOtherGpus })
      const settings = {
        cpus,
        proxy: await readProxy(packageHost(signal)),
        resolver: await readIfPresent('/etc/resolv.conf'),
      }
      for (const [file, text] of Object.entries(renderGuestFiles(settings)))
        await replaceFile(join(folder, 'shared', file), text)
      const wireguard = { protocol: 'udp', outside: DEFAULT_WIREGUARD_PORT, inside: DEFAULT_WIREGUARD_PORT } as const
      const ports = (await listPortUsers(run)).length === 0 ? [wireguard] : []
      const fixed = await deps.fixed?.(name)
      const common = {
        name,
        cpus,
        gpus: await openGpus(run, lent),
        isFixed: fixed !== undefined,
        silenceTimeoutSeconds,
      }
      const spec = { ...common, ...(fixed ?? { memoryMiB, ports, mounts: [] }) }
      await replaceFile(join(folder, SUPERVISOR_FILE), renderSupervisor(spec))
      const { isOk, output } = await run(startCommandOf(name, folder), UNIT_TIMEOUT_MS)
      if (isOk || (await isGoingDown(run))) return
      const lines = (await readJournal(run, name)).split('\n').filter((line) => !line.includes(name))
      throw stepFailed('start the container', lines.join('\n') || output, `See: journalctl -u '${name}*'`)
    },

    async console(name) {
      return existsSync(folderOf(name)) ? (await readJournal(createHostRunner(clock), name)) || undefined : undefined
    },

    async release(signal) {
      if (!existsSync(root) || (await readRecords()).length > 0) return
      await removeLeftovers(signal)
      for (const folder of Object.values(INSTANCE_FOLDERS)) if ((await namesIn(join(root, folder))).length > 0) return
      await discardBuild(createHostRunner(clock, signal), root)
      // Without this file, a partly deleted image is not taken for a whole one.
      await removeFile(join(root, BASE, BUILT_AT_FILE))
      for (const folder of [join(root, BASE), packageState]) await rm(folder, { recursive: true, force: true })
    },
  }
}

/** Starting a unit that conflicts with sleep.target or shutdown.target must not cancel them. */
async function isGoingDown(run: RunOnHost): Promise<boolean> {
  const targets = ['sleep.target', 'shutdown.target']
  const jobs = await run(['systemctl', 'list-jobs', '--no-legend', ...targets])
  return / start /.test(jobs.output) || (await run(['systemctl', 'is-active', ...targets])).isOk
}

/** Creates a file system with a copy of a folder. Its blocks are reserved, so that it cannot fill the disk later. */
async function createDisk(run: RunOnHost, file: string, sizeGiB: number, contents: string): Promise<void> {
  const hint = 'Check the free space and the health of that disk.'
  await replaceFile(file, '')
  await truncate(file, sizeGiB * 2 ** 30)
  const made = await run(['mkfs.ext4', '-q', '-m', '2', '-d', contents, file], DISK_TIMEOUT_MS)
  if (!made.isOk) throw stepFailed("create the container's disk", made.output, hint)
  const reserved = await run(['fallocate', '--length', `${sizeGiB}GiB`, file], DISK_TIMEOUT_MS)
  // ZFS cannot reserve blocks. The size is still a limit there.
  if (!reserved.isOk && !/not supported/.test(reserved.output))
    throw stepFailed('reserve disk space', reserved.output, hint)
  await syncPath(file)
}
