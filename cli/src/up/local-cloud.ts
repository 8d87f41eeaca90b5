import { rm } from 'node:fs/promises'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import type { GatewayProgram } from '@muster/clouds/cloud/gateway-setup.ts'
import type { Infrastructure, PlannedResource } from '@muster/clouds/cloud/infrastructure.ts'
import { findQemu } from '@muster/clouds/drivers/local/machines.ts'
import { SMALLEST_MACHINE } from '@muster/clouds/drivers/local/sizes.ts'
import { updateGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import { filesOf, readLocalGateway, readLocalTag } from '@muster/gateway/local/layout.ts'
import { findExecutable, findProcess, isCurrent, stopProcess } from '@muster/gateway/local/processes.ts'
import { hostOf } from '@muster/local-vm/vm/host.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { CloudQuota } from '@muster/protocol/wire/clusters/clouds.ts'
import { removeSignIn } from '../auth/credentials.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { gatewayDeps } from '../gateway/gateway-deps.ts'
import type { SizeFlags } from './choose-sizes.ts'

/** What was read about this computer for the plan. */
export interface LocalSurvey {
  readonly processes: readonly (Omit<PlannedResource, 'action'> & { readonly action: 'start' | 'keep' })[]
  /** Why machines are emulated, if they are. */
  readonly emulation: { readonly message: string; readonly hint: string } | undefined
}

const DEFAULT_MAX_WORKERS = 4

/** The cloud agent and the coordinator exist only for Linux. @throws {CliError} unsupported-platform */
export function requireLinux({ environment: { platform } }: Pick<CliDeps, 'environment'>): void {
  if (platform === 'linux' || platform === 'wsl') return
  throw new CliError('unsupported-platform', 'A local cluster needs Linux, or WSL on Windows', {
    hint: 'On this computer, "muster vm run" starts a single VM, and "muster up" works with a cloud account.',
  })
}

/** Checks QEMU and the background processes. @throws {VmError} no-hypervisor; {CliError} not-found */
export async function surveyComputer(deps: CliDeps, hasCoordinator: boolean): Promise<LocalSurvey> {
  const qemu = await findQemu(hostOf(deps), deps.signal)
  const processes: LocalSurvey['processes'][number][] = []
  for (const name of programsOf(hasCoordinator)) {
    const action = (await isCurrent(deps, name, await findExecutable(gatewayDeps(deps), name))) ? 'keep' : 'start'
    processes.push({ action, kind: 'background process', name, detail: 'listens on 127.0.0.1 only' })
  }
  return { processes, emulation: await qemu.checkAcceleration(deps.signal) }
}

/** The workers of a new local cluster: several small ones are better for learning than one that fills the computer. */
export function defaultWorkers(quota: CloudQuota, { cpus = SMALLEST_MACHINE.cpus, memory }: SizeFlags): SizeFlags {
  const head = SMALLEST_MACHINE
  const byCpus = ((quota.cpus ?? 0) - head.cpus) / cpus
  const byMemory = ((quota.memoryMiB ?? 0) - head.memoryMiB) / Math.max(memory ?? 0, SMALLEST_MACHINE.memoryMiB)
  return { cpus, maxWorkers: Math.max(1, Math.floor(Math.min(DEFAULT_MAX_WORKERS, byCpus, byMemory))) }
}

/**
 * Boots the machines that a reboot of this computer has powered off. The agent would replace a head whose data is on a
 * volume, and install everything again. While the agent runs, it alone decides.
 */
export async function restartMachines(deps: CliDeps, cloud: Cloud, report: (text: string) => void): Promise<void> {
  if ((await findProcess(deps, 'muster-cloud-agent')) !== undefined) return
  const stopped = (await cloud.list(deps.signal)).filter(({ state }) => state === 'stopped')
  if (stopped.length > 0) report(`Booting ${formatCount(stopped.length, 'machine')} again`)
  for (const { id } of stopped) await cloud.start(id, deps.signal)
}

/** The background processes and their state, as the one resource that `muster down` removes besides machines. */
export function localInfrastructure(deps: CliDeps): Pick<Infrastructure, 'list' | 'delete'> {
  return {
    async list() {
      const record = await readLocalGateway(deps)
      const id = record?.id ?? (await readLocalTag(deps))
      if (id === undefined) return []
      const name =
        record?.hasCoordinator === false ? '(cloud agent)' : '(cloud agent, and coordinator with its database)'
      return [{ kind: 'background processes', id, name, gateway: id }]
    },
    async delete() {
      const record = await readLocalGateway(deps)
      for (const program of programsOf(record?.hasCoordinator ?? true)) {
        await stopProcess(deps, program)
        for (const path of Object.values(filesOf(deps, program))) await rm(path, { recursive: true, force: true })
      }
      if (record === undefined) return
      if (record.hasCoordinator && record.server !== undefined)
        await removeSignIn(deps.environment.configFolder, record.server)
      await updateGatewayRecord(deps, record.id, { localPorts: undefined, server: undefined })
    },
  }
}

function programsOf(hasCoordinator: boolean): readonly GatewayProgram[] {
  return hasCoordinator ? ['muster-cloud-agent', 'muster-coordinator'] : ['muster-cloud-agent']
}
