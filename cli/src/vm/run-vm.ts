import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { openQmp, type Qmp } from '@muster/clouds/hypervisors/qmp.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import type { Vm } from './vm-folder.ts'
import { runVmProgram } from './vm-programs.ts'

/** The host's address inside a VM. It maps to the host's loopback. */
export const HOST_ADDRESS = '10.0.2.2'
/** Timeout for a clean shutdown. */
const SHUTDOWN_TIMEOUT_MS = 90_000
/** Error codes that mean nothing is listening on a socket. */
const OFF: ReadonlySet<string> = new Set(['ENOENT', 'ECONNREFUSED'])
const KERNEL_LINE = 'console=ttyS0 root=/dev/nvme0n1 rw'

/** Starts a VM, which keeps running after the CLI exits. @throws {CliError} vm-failed */
export async function startVm(deps: CliDeps, vm: Vm): Promise<void> {
  const port = await freePort()
  await writeFile(sshConfigOf(vm), sshConfig(vm, port), { mode: 0o600 })
  await runVmProgram(deps, 'qemu-system-x86_64', qemuArguments(vm, port))
}

/** Whether the VM is running. @throws if that cannot be determined */
export async function isOn(vm: Vm): Promise<boolean> {
  // Only test the connection. QMP serves one client at a time, so it may be busy with another command's shutdown.
  const socket = connect(monitorOf(vm))
  try {
    await once(socket, 'connect')
    return true
  } catch (error) {
    if (OFF.has(systemCode(error) ?? '')) return false
    throw error
  } finally {
    socket.destroy()
  }
}

/**
 * Shuts down a VM, powering it off after a timeout. Does nothing if it is already off.
 *
 * @param isHard - power off immediately
 */
export async function stopVm({ clock, signal }: CliDeps, vm: Vm, isHard: boolean): Promise<void> {
  const monitor = await openMonitor(vm)
  if (monitor === undefined) return
  try {
    if (!isHard) await monitor.execute('system_powerdown')
    const limit = timeoutSignal(clock, isHard ? 0 : SHUTDOWN_TIMEOUT_MS, signal)
    const isOff = await Promise.race([monitor.closed.then(() => true), aborted(limit.signal).then(() => false)])
    limit.cancel()
    signal.throwIfAborted()
    if (isOff) return
    // The socket may close before the response arrives.
    await monitor.execute('quit').catch(() => undefined)
    await monitor.closed
  } finally {
    monitor.close()
  }
}

/** Reads everything that the VM has written to its serial console. */
export async function readConsoleLog({ folder }: Vm): Promise<string> {
  return await readFile(join(folder, 'console.log'), 'utf8').catch(() => '')
}

/** Path of the `ssh -F` config for logging in as root. */
export function sshConfigOf({ folder }: Vm): string {
  return join(folder, 'ssh')
}

function sshConfig({ folder, record }: Vm, port: number): string {
  const quoted = (file: string) => `"${join(folder, file)}"`
  return [
    `Host ${record.name}`,
    '  HostName 127.0.0.1',
    `  Port ${port}`,
    '  User root',
    `  IdentityFile ${quoted('key')}`,
    `  UserKnownHostsFile ${quoted('known_hosts')}`,
    '  HostKeyAlias vm',
    '  StrictHostKeyChecking accept-new',
    '  LogLevel ERROR\n',
  ].join('\n')
}

/** Returns undefined if the VM is off. */
async function openMonitor(vm: Vm): Promise<Qmp | undefined> {
  try {
    return await openQmp(monitorOf(vm))
  } catch (error) {
    if (await isOn(vm)) throw error
    return undefined
  }
}

/** Path of the VM's QMP socket. */
function monitorOf({ folder }: Vm): string {
  return join(folder, 'monitor')
}

function qemuArguments({ folder, record }: Vm, port: number): readonly string[] {
  const { name, cpus, memoryMiB, isEmulated, kernel } = record
  const disk = (file: string, format: string) => `file=${escaped(join(folder, file))},format=${format},if=none`
  const serial = `socket,id=serial,path=${escaped(join(folder, 'serial'))},server=on,wait=off`
  return [
    ...['-name', `muster-${name}`, '-nodefaults', '-no-user-config', '-display', 'none', '-daemonize'],
    // Prefer KVM, and fall back to TCG.
    ...(isEmulated ? [] : ['-accel', 'kvm']),
    ...['-machine', 'q35', '-accel', 'tcg', '-cpu', 'max', '-smp', `${cpus}`, '-m', `${memoryMiB}`],
    ...['-drive', `${disk('disk.qcow2', 'qcow2')},id=disk,discard=unmap`],
    ...['-drive', `${disk('seed.iso', 'raw')},id=seed,readonly=on`],
    // A kernel without an initrd only has NVMe drivers.
    ...(kernel === undefined
      ? ['-device', 'virtio-blk-pci,drive=disk,bootindex=0', '-device', 'virtio-blk-pci,drive=seed']
      : [
          ...['-kernel', kernel, '-append', KERNEL_LINE, '-device', 'nvme,id=nvme,serial=muster'],
          ...['-device', 'nvme-ns,drive=disk,bus=nvme,nsid=1', '-device', 'nvme-ns,drive=seed,bus=nvme,nsid=2'],
        ]),
    ...['-device', 'VGA'],
    ...['-netdev', `user,id=net,hostfwd=tcp:127.0.0.1:${port}-:22`],
    ...['-device', 'virtio-net-pci,netdev=net,romfile=', '-device', 'virtio-rng-pci'],
    ...['-chardev', `${serial},logfile=${escaped(join(folder, 'console.log'))},logappend=on`],
    ...['-serial', 'chardev:serial'],
    ...['-qmp', `unix:${escaped(join(folder, 'monitor'))},server=on,wait=off`],
  ]
}

/** QEMU options escape a comma by doubling it. */
function escaped(path: string): string {
  return path.replaceAll(',', ',,')
}

async function freePort(): Promise<number> {
  const server = createServer()
  server.listen(0, '127.0.0.1')
  try {
    await once(server, 'listening')
    const address = server.address()
    if (address === null || typeof address === 'string') throw new Error('no port was assigned')
    return address.port
  } catch (cause) {
    throw new CliError('vm-failed', `Cannot find a free local port: ${messageOf(cause)}`, { cause })
  } finally {
    server.close()
  }
}
