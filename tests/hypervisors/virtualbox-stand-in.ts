import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Qmp } from '@muster/clouds/hypervisors/qmp.ts'
import { openQmp } from '../machines/open-qmp.ts'
import { type RunningProgram, startProgram } from '../program.ts'
import { until } from '../until.ts'
import { settingsOf, type VBox, type VBoxResult } from './real-virtualbox.ts'

/** The QMP command for each action of `controlvm`. */
export const CONTROLS: Readonly<Record<string, string>> = {
  acpipowerbutton: 'system_powerdown',
  poweroff: 'quit',
  pause: 'stop',
  resume: 'cont',
}

const NEED_LOCK = ['startvm', 'modifyvm', 'storagectl', 'storageattach', 'unregistervm']
const OK: VBoxResult = { isOk: true, output: '' }
const LOCKED: VBoxResult = {
  isOk: false,
  output:
    'VBoxManage: error: The machine is already locked\nVBoxManage: error: Details: code VBOX_E_INVALID_OBJECT_STATE',
}

/**
 * Stands in for the kernel module that the real VirtualBox lacks here. A headless `startvm` runs QEMU with the disks and
 * the hardware that the real `showvminfo` reports, and `controlvm` controls it. All other calls reach the real program.
 *
 * @param folder - for QEMU's sockets
 * @param runAs - a program that runs its arguments
 */
export function withQemuEngine(real: VBox, folder: string, runAs = 'env'): VBox {
  const guests = new Map<string, { readonly qemu: RunningProgram; readonly qmp: Qmp }>()
  /** VMs whose session is still closing, which makes the next call that needs the lock fail. */
  const closing = new Set<string>()

  async function start(vm: string): Promise<VBoxResult> {
    const socket = join(folder, `${vm}.qmp`)
    const args = [...qemuArguments(await settingsOf(real, vm)), '-qmp', `unix:${socket},server=on,wait=off`]
    const qemu = startProgram(runAs, ['qemu-system-x86_64', ...args])
    const qmp = await until('QEMU', () => openQmp(socket).catch(() => qemu.stderr() || undefined))
    if (typeof qmp === 'string') return { isOk: false, output: qmp }
    guests.set(vm, { qemu, qmp })
    void qemu.ended.then(() => {
      guests.delete(vm)
      closing.add(vm)
    })
    return OK
  }

  async function forward(args: readonly string[], qmp: Qmp | undefined): Promise<VBoxResult> {
    const result = await real.run(...args)
    const output = result.output
      .replace(/^WARNING.*?fixed\.\n/s, '')
      .replace('supports HW virtualization: no', 'supports HW virtualization: yes')
    if (qmp === undefined) return { ...result, output }
    const state = await qmp.execute('query-status').then(
      (status) => ((status as { running: boolean }).running ? 'running' : 'paused'),
      () => 'stopping',
    )
    return { ...result, output: output.replace(/^VMState=.*/m, `VMState="${state}"`) }
  }

  return {
    async run(...args) {
      const [command = '', vm = '', action = ''] = args
      const qmp = guests.get(vm)?.qmp
      if (NEED_LOCK.includes(command) && (qmp !== undefined || closing.delete(vm))) return LOCKED
      if (command === 'startvm' && args.includes('headless')) return await start(vm)
      if (command !== 'controlvm' || qmp === undefined) return await forward(args, qmp)
      await qmp.execute(CONTROLS[action] ?? 'unknown')
      return OK
    },
    async [Symbol.asyncDispose]() {
      for (const { qemu } of guests.values()) {
        await qemu.stop('SIGKILL')
      }
      await real[Symbol.asyncDispose]()
    },
  }
}

/** Puts a `VBoxManage` into the folder `bin` that passes its arguments to `run`. */
export async function installVBoxManage(bin: string, run: VBox['run']): Promise<AsyncDisposable> {
  const server = createServer(async (request, response) => {
    const args = (await text(request)).split('\0').slice(0, -1)
    const { isOk, output } = await run(...args).catch((error: unknown) => ({ isOk: false, output: String(error) }))
    response.writeHead(isOk ? 200 : 500).end(output)
  })
  const path = join(bin, 'vbox.socket')
  await once(server.listen({ path, writableAll: true }), 'listening')
  const curl = `/usr/bin/curl --silent --fail-with-body --unix-socket '${path}' --data-binary @- http://localhost/`
  writeFileSync(join(bin, 'VBoxManage'), `#!/bin/sh\nprintf '%s\\0' "$@" | ${curl}\n`, { mode: 0o755 })
  return server
}

function qemuArguments(settings: Readonly<Record<string, string>>): readonly string[] {
  const { cpus = '', memory = '', nic1, nictype1, uart1, uartmode1 = '', localhostReachable, firmware } = settings
  const hardware = [firmware, settings['storagecontrollertype0'], nic1, nictype1, uart1].join(' ')
  if (hardware !== 'BIOS VirtioSCSI nat virtio 0x03f8,4') throw new Error(`the stand-in cannot run ${hardware}`)
  const valuesOf = (pattern: RegExp) =>
    Object.entries(settings).flatMap(([key, value]) => (pattern.test(key) && value !== 'none' ? value : []))
  const forwardings = valuesOf(/^Forwarding/).map((rule) => {
    const [, protocol, hostAddress, hostPort, guestAddress, guestPort] = rule.split(',')
    return `,hostfwd=${protocol}:${hostAddress}:${hostPort}-${guestAddress}:${guestPort}`
  })
  const disks = valuesOf(new RegExp(`^${settings['storagecontrollername0']}-\\d+-0$`)).flatMap((file, port) => [
    ['-drive', `id=disk${port},if=none,format=vdi,file=${file.replaceAll(',', ',,')}`],
    ['-device', `scsi-hd,drive=disk${port},scsi-id=${port},bootindex=${port}`],
  ])
  return [
    ['-nodefaults', '-display', 'none', '-device', 'VGA', '-machine', 'q35', '-accel', 'tcg', '-cpu', 'Nehalem'],
    ['-smp', cpus, '-m', memory, '-serial', uartmode1.replace(',', ':'), '-device', 'virtio-scsi-pci'],
    ['-netdev', `user,id=net,restrict=${localhostReachable === '1' ? 'off' : 'on'}${forwardings.join('')}`],
    ['-device', 'virtio-net-pci,netdev=net,romfile='],
    ...disks,
  ].flat()
}
