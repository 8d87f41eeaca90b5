import { rm } from 'node:fs/promises'
import { findHypervisor } from '@muster/clouds/hypervisors/find-hypervisor.ts'
import { type Hypervisor, VmError } from '@muster/clouds/hypervisors/hypervisor.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { UsageEntry } from '@muster/protocol/wire/machines/usage.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'
import type { VmDeps } from '../deps.ts'
import { bootVm } from './boot.ts'
import { isForwarding, needsForwarder, startForwarder, stopForwarder } from './forwarder.ts'
import { hostOf } from './host.ts'
import { localUsage } from './local-usage.ts'
import { followContext } from './paired-vm.ts'
import { resolveSharedFolders } from './shared-folders.ts'
import { findVm, type Vm, type VmRecord, withVmLock } from './vm-folder.ts'
import { enableSshName, runInVm, sshEntryOf } from './vm-ssh.ts'

/**
 * The state of a VM.
 * - `paused`: the hypervisor has frozen it, usually because this computer's disk is full
 * - `unfinished`: it is on, but its context is not fully applied
 * - `disconnected`: it is on, but its ports or folders are not connected
 */
export type VmState = 'running' | 'stopped' | 'paused' | 'unfinished' | 'disconnected'

/** A VM as `muster vm list` shows it. */
export interface VmDescription
  extends Pick<VmRecord, 'name' | 'context' | 'hypervisor' | 'image' | 'cpus' | 'memoryMiB' | 'diskGiB' | 'folders'> {
  readonly state: VmState
  readonly usage: readonly UsageEntry[]
}

/** The hypervisor that a VM was created with. @throws {VmError} no-hypervisor */
export function hypervisorOf(deps: VmDeps, { record }: Vm): Promise<Hypervisor> {
  return findHypervisor(hostOf(deps), deps.signal, record.hypervisor)
}

/** Undefined if it was uninstalled, which must not prevent listing or deleting its VMs. */
async function installedHypervisorOf(deps: VmDeps, vm: Vm): Promise<Hypervisor | undefined> {
  return await hypervisorOf(deps, vm).catch((error: unknown) => {
    if (error instanceof VmError && error.code === 'no-hypervisor') return undefined
    throw error
  })
}

/** Describes a VM with its current state. */
export async function describeVm(deps: VmDeps, vm: Vm): Promise<VmDescription> {
  const { name, context, hypervisor, image, cpus, memoryMiB, diskGiB, folders } = vm.record
  const state = await stateOf(deps, vm)
  return { name, state, context, hypervisor, image, cpus, memoryMiB, diskGiB, folders, usage: localUsage(vm.record) }
}

async function stateOf(deps: VmDeps, vm: Vm): Promise<VmState> {
  const hypervisor = await installedHypervisorOf(deps, vm)
  if (hypervisor === undefined || !(await hypervisor.isRunning(vm.folder, deps.signal))) return 'stopped'
  if (vm.record.stage !== 'ready') return 'unfinished'
  if (await hypervisor.isPaused(vm.folder, deps.signal)) return 'paused'
  return needsForwarder(vm) && !(await isForwarding(deps, vm)) ? 'disconnected' : 'running'
}

/** Starts a VM unless it is running, and resolves once its login, ports and folders work. */
export async function startVm(deps: VmDeps, { record: { name } }: Vm): Promise<Vm> {
  return await withVmLock(deps, name, async () => {
    const vm = await findVm(deps, name)
    if (vm.record.stage === 'new')
      throw new OperationError('usage', `${name} was never set up`, {
        hint: 'Repeat the "muster vm run" that created it.',
      })
    const booted = await bootVm(deps, await hypervisorOf(deps, vm), vm)
    return await connectVm(deps, await followContext(deps, booted))
  })
}

/** Connects a booted VM's ports and folders unless they are connected, and verifies `ssh NAME`. */
export async function connectVm(deps: VmDeps, booted: Vm): Promise<Vm> {
  let vm = booted
  if (needsForwarder(vm) && !(await isForwarding(deps, vm))) {
    await resolveSharedFolders(deps, vm.record.folders)
    vm = await startForwarder(deps, vm)
  }
  // systemd lets only root log in until late in the boot.
  if (vm.record.user !== 'root')
    await runInVm(deps, vm, 'while [ -e /run/nologin -a $SECONDS -lt 300 ]; do sleep 1; done')
  await enableSshName(deps, vm)
  return vm
}

/** Resolves once a VM is off. It takes no lock, so that it also ends a command that waits for the VM. */
export async function stopVm(deps: VmDeps, vm: Vm, mode: 'shutdown' | 'power-off'): Promise<void> {
  // The folders stay connected during the shutdown, in which programs may still save their files.
  await (await hypervisorOf(deps, vm)).stop(vm.folder, mode, deps.signal)
  await stopForwarder(deps, vm)
}

/** Deletes a VM with its disk. @returns whether its coordinator, if it has one, no longer lists it */
export async function deleteVm(deps: VmDeps, vm: Vm): Promise<boolean> {
  return await withVmLock(deps, vm.record.name, async () => {
    const isForgotten = await forget(deps, vm)
    await removeVm(deps, vm)
    return isForgotten
  })
}

/** Removes everything about a VM from this computer. The caller has its lock. */
export async function removeVm(deps: VmDeps, vm: Vm): Promise<void> {
  await (await installedHypervisorOf(deps, vm))?.delete(vm.folder, deps.signal)
  if (vm.record.stage !== 'new') await stopForwarder(deps, vm)
  await rm(sshEntryOf(deps, vm.record.name), { force: true })
  await rm(vm.folder, { recursive: true, force: true })
}

async function forget(deps: VmDeps, { record: { server, machineId } }: Vm): Promise<boolean> {
  if (machineId === undefined || server === undefined) return true
  try {
    const api = await deps.openServer(server)
    await api.machines.forget(machineId, { signal: deps.signal })
    return true
  } catch (error) {
    if (error instanceof ApiError && error.code === 'not-found') return true
    if (!(error instanceof CodedError)) throw error
    deps.emit({
      type: 'warning',
      message: `The machine is still listed at ${server}: ${error.message}. Remove it later with: muster machine delete ${machineId}`,
    })
    return false
  }
}
