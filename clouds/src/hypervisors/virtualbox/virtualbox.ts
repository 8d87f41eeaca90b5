import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type DiskSpec, type Host, type Hypervisor, VmError, type VmSpec } from '../hypervisor.ts'
import { pausedByFullDisk, RETRY_WRITE_MS, turnOff } from '../power.ts'
import { hasDesktop, programError } from '../programs.ts'
import { requireFreePort } from '../require-free-port.ts'
import { createMachine, machineOf, stateOf, unregisterMachine } from './machine.ts'
import { findVBoxManage, type RunVBoxManage, type VBoxManage } from './vbox-manage.ts'

/** Marks a machine's folder as complete. Until then, the VM has never run, and has no data to lose. */
const CREATED_FILE = 'created'
/** VirtualBox saves a running VM when the user logs out. */
const SAVED_STATES = ['saved', 'aborted-saved']
const OFF_STATES = ['unregistered', 'inaccessible', 'poweroff', 'aborted', ...SAVED_STATES]

const NO_DRIVER = {
  message: 'VirtualBox cannot start VMs because its kernel module is not loaded',
  hint: 'Run "sudo modprobe vboxdrv" (Secure Boot may forbid that), or use QEMU.',
}
const NO_VIRTUALIZATION = {
  message: 'VirtualBox cannot start VMs because this computer has no hardware virtualization',
  hint: "Turn on virtualization in the computer's firmware settings, or use QEMU.",
}

/** Returns the installed VirtualBox. @throws {VmError} no-hypervisor, hypervisor-failed */
export async function createVirtualBox(host: Host, signal: AbortSignal): Promise<Hypervisor> {
  return new VirtualBox(host, await findVBoxManage(host, signal))
}

class VirtualBox implements Hypervisor {
  readonly name = 'virtualbox'
  readonly title: string
  readonly #host: Host
  readonly #manage: VBoxManage

  constructor(host: Host, manage: VBoxManage) {
    this.title = `VirtualBox ${manage.version}`
    this.#host = host
    this.#manage = manage
  }

  async checkAcceleration(signal: AbortSignal) {
    if (!this.#manage.hasDriver) return NO_DRIVER
    // Elsewhere, VirtualBox can run on the system's hypervisor, which hides the processor's support.
    if (this.#host.platform !== 'linux') return undefined
    const info = await this.#manage.withSignal(signal)('list', 'hostinfo')
    return info.includes('supports HW virtualization: no') ? NO_VIRTUALIZATION : undefined
  }

  async create(folder: string, disk: DiskSpec, signal: AbortSignal) {
    const machine = machineOf(folder)
    try {
      if ((await namesIn(machine.home)).includes(CREATED_FILE)) return
      await this.delete(folder, signal)
      await rm(machine.home, { recursive: true, force: true })
      await createMachine(this.#manage.withSignal(signal), machine, this.#host.architecture, disk)
      await replaceFile(join(machine.home, CREATED_FILE), '')
    } catch (error) {
      signal.throwIfAborted()
      if (error instanceof VmError || systemCode(error) === undefined) throw error
      throw programError('VirtualBox', messageOf(error))
    }
  }

  async start(folder: string, spec: VmSpec, signal: AbortSignal) {
    const run = this.#manage.withSignal(signal)
    const machine = machineOf(folder)
    const { uuid } = machine
    const state = await stateOf(run, machine)
    if (!OFF_STATES.includes(state)) return await this.resume(folder, signal)
    // VirtualBox would start the VM anyway, without the forwarding.
    await requireFreePort(spec.sshPort)
    if (state === 'unregistered') await run('registervm', join(machine.home, `${machine.name}.vbox`))
    // The hardware of a saved VM cannot change, but its forwardings can.
    if (!SAVED_STATES.includes(state))
      await run('modifyvm', uuid, '--cpus', `${spec.cpus}`, '--memory', `${spec.memoryMiB}`)
    await forwardSsh(run, uuid, spec.sshPort)
    if (spec.hasWindow && hasDesktop(this.#host)) {
      // If more than the window is broken, the start without one reports it.
      await run('startvm', uuid, '--type', 'separate').catch(() => undefined)
      if (await this.isRunning(folder, signal)) return
    }
    try {
      await run('startvm', uuid, '--type', 'headless')
    } catch (cause) {
      const problem = explainStartFailure(messageOf(cause)) ?? (await this.checkAcceleration(signal))
      if (problem === undefined) throw cause
      throw new VmError('hypervisor-failed', problem.message, { cause, hint: problem.hint })
    }
  }

  async isRunning(folder: string, signal: AbortSignal) {
    return !OFF_STATES.includes(await stateOf(this.#manage.withSignal(signal), machineOf(folder)))
  }

  async isPaused(folder: string, signal: AbortSignal) {
    return (await stateOf(this.#manage.withSignal(signal), machineOf(folder))) === 'paused'
  }

  async resume(folder: string, signal: AbortSignal) {
    if (!(await this.isPaused(folder, signal))) return
    const run = this.#manage.withSignal(signal)
    await run('controlvm', machineOf(folder).uuid, 'resume')
    await this.#host.clock.sleep(RETRY_WRITE_MS, signal)
    if (await this.isPaused(folder, signal)) throw pausedByFullDisk()
  }

  async stop(folder: string, mode: 'shutdown' | 'power-off', signal: AbortSignal) {
    if (mode === 'shutdown') await this.resume(folder, signal)
    const run = this.#manage.withSignal(signal)
    const machine = machineOf(folder)
    const controls = {
      isRunning: () => this.isRunning(folder, signal),
      pressButton: () => run('controlvm', machine.uuid, 'acpipowerbutton'),
      powerOff: () => run('controlvm', machine.uuid, 'poweroff'),
    }
    const hasCrashed = (await stateOf(run, machine)) === 'gurumeditation'
    await turnOff(this.#host.clock, controls, hasCrashed ? 'power-off' : mode, signal)
  }

  async delete(folder: string, signal: AbortSignal) {
    await this.stop(folder, 'power-off', signal)
    await unregisterMachine(this.#manage.withSignal(signal), machineOf(folder))
  }
}

async function forwardSsh(run: RunVBoxManage, uuid: string, port: number): Promise<void> {
  const rule = `ssh,tcp,127.0.0.1,${port},,22`
  const current = /^Forwarding\(\d+\)="(ssh,.*)"/m.exec(await run('showvminfo', uuid, '--machinereadable'))?.[1]
  if (current === rule) return
  if (current !== undefined) await run('modifyvm', uuid, '--natpf1', 'delete', 'ssh')
  await run('modifyvm', uuid, '--natpf1', rule)
}

function explainStartFailure(output: string): typeof NO_DRIVER | undefined {
  if (/VERR_VMX_NO_VMX|VERR_SVM_NO_SVM|VERR_\w*(VMX|SVM)_DISABLED/.test(output)) return NO_VIRTUALIZATION
  if (!/VERR_VMX_IN_VMX_ROOT_MODE|VERR_SVM_IN_USE/.test(output)) return undefined
  return {
    message: 'VirtualBox cannot start VMs while another hypervisor, such as KVM, is active',
    hint: 'Use QEMU, or unload KVM with "sudo modprobe -r kvm_intel kvm_amd".',
  }
}
