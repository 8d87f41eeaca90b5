import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { TestImage } from '../image/build-image.ts'
import { UNCONFIGURED } from '../image/container-base.ts'
import { runTool } from '../image/run-tool.ts'
import { openQmp } from '../machines/open-qmp.ts'
import { copyDisk, writeIntoDisk } from '../machines/qemu-machine.ts'
import { type RunningProgram, startProgram } from '../program.ts'
import { ip } from '../rig/namespaces.ts'
import { freePort } from '../running/free-port.ts'

/** The address at which a guest reaches this host's loopback interface. */
export const HOST_ADDRESS = '10.0.2.2'
/** The key of the image's default user. */
export const DEFAULT_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl owner'

/** An emulated machine with Debian's kernel. */
export interface Guest {
  /** On the cloud's subnet. */
  readonly address: string
  /** The port on this host's loopback interface that leads to its sshd. */
  readonly sshPort: number
  start(): void
  /** Powers it off without a shutdown. */
  cutPower(): Promise<void>
  isOn(): boolean
  console(): string
  /** Runs a shell script as root. @returns its exit code, which is undefined while the guest is unreachable */
  run(script: string): Promise<{ readonly code: number | undefined; readonly output: string }>
  /** Like `run`, but returns the output. @throws if the script fails */
  must(script: string): Promise<string>
  /** Sends a command to QEMU. */
  control(command: string, args: Readonly<Record<string, unknown>>): Promise<void>
}

/** What a guest is made of. */
export interface GuestParts {
  /** An ext4 file system, and the kernel that boots it. */
  readonly image: Pick<TestImage, 'disk' | 'kernel'> & { readonly initrd?: string }
  readonly folder: string
  readonly name: string
  /** From 10 to 99, and unique on the subnet. */
  readonly number: number
  /** The UDP port on which the subnet's frames are multicast, on the loopback interface. */
  readonly subnetPort: number
  readonly userData: string
  /** A UDP port that other guests reach at `HOST_ADDRESS`, as at a public address. */
  readonly publicPort?: number | undefined
  /** Makes it somebody's computer: larger, and behind the NAT of QEMU instead of on the subnet. */
  readonly workstation?: {
    /** Small files by their path, and files of this host by their path in the guest. */
    readonly files: Readonly<Record<string, string>>
    readonly copies: Readonly<Record<string, string>>
  }
  /** Makes that computer a server: larger still, and in a network of a lab, whose gateway's address ends in 1. */
  readonly server?: { readonly gatewayNamespace: string; readonly address: string }
}

export const SHELL_PORT = 2323
const SIZES = {
  machine: { options: ['-m', '1024'], disk: undefined },
  workstation: { options: ['-m', '2048', '-smp', '4,cores=2,threads=2'], disk: '8G' },
  server: { options: ['-m', '6144', '-smp', '2'], disk: '40G' },
}
/** Emulation is slow, so nothing starts that the test does not need. */
const MASKED = [
  'serial-getty@ttyS0.service',
  'getty.target',
  'timers.target',
  'e2scrub_reap.service',
  'muster-console.service',
  'muster-starting.service',
  'systemd-logind.service',
  'nfs-blkmap.service',
  'systemd-binfmt.service',
  'systemd-random-seed.service',
  'systemd-update-utmp.service',
  ...['dev-hugepages', 'dev-mqueue', 'sys-kernel-debug', 'sys-kernel-tracing'].map((name) => `${name}.mount`),
  ...['loop', 'dm_mod', 'efi_pstore', 'fuse', 'configfs', 'drm'].map((name) => `modprobe@${name}.service`),
]
/** They would run at every reload of systemd. */
const GENERATORS = [
  'cloud-init',
  ...['cryptsetup', 'getty', 'gpt-auto', 'hibernate-resume', 'integritysetup'].map((name) => `systemd-${name}`),
  ...['rc-local', 'run', 'ssh', 'system-update', 'sysv', 'veritysetup'].map((name) => `systemd-${name}`),
].map((name) => `/usr/lib/systemd/system-generators/${name}-generator`)
/** With fixed addresses and fewer task switches, the emulator can reuse more of the code that it has translated. */
const FASTER = 'mitigations=off nowatchdog norandmaps preempt=none init_on_alloc=0 tsc=reliable cryptomgr.notests'
const KERNEL_LINE = `console=ttyS0 root=/dev/nvme0n1 rw quiet ${FASTER} modprobe.blacklist=ata_piix,ata_generic ipv6.disable=1 net.ifnames=0 systemd.default_timeout_start_sec=600 ${MASKED.map((unit) => `systemd.mask=${unit}`).join(' ')}`

/** Creates a guest that is powered off. The test takes the part of cloud-init, which would need minutes. */
export async function createGuest(parts: GuestParts): Promise<Guest> {
  const { image, folder, name, number, subnetPort, userData, publicPort, workstation, server } = parts
  const size = SIZES[server ? 'server' : workstation ? 'workstation' : 'machine']
  const isBehindNat = workstation !== undefined && server === undefined
  const [address, shellPort, sshPort] = [server?.address ?? `10.0.0.${number}`, await freePort(), await freePort()]
  const [subnetMac, hostMac] = [`52:54:00:00:01:${number}`, `52:54:00:00:02:${number}`]
  const card = (mac: string, lines: string) => `[Match]\nMACAddress=${mac}\n\n[Network]\n${lines}\n`
  const files = {
    '/etc/hostname': `${name}\n`,
    // debugfs creates only one level of folders at a time.
    '/var/lib/cloud/.keep': '',
    '/var/lib/cloud/instance/user-data.txt': userData,
    '/etc/systemd/network/05-subnet.network': card(
      subnetMac,
      `Address=${address}/24\nGateway=${address.replace(/\d+$/, '1')}`,
    ),
    '/etc/systemd/network/05-host.network': card(
      hostMac,
      `Address=10.0.2.15/24${isBehindNat ? `\nGateway=${HOST_ADDRESS}` : ''}`,
    ),
    '/etc/systemd/system/shell.socket': `[Socket]\nListenStream=10.0.2.15:${SHELL_PORT}\nFreeBind=yes\nAccept=yes\n`,
    '/etc/systemd/system/shell@.service': '[Service]\nExecStart=-/bin/bash\nStandardInput=socket\nKillMode=process\n',
    '/etc/systemd/system/sockets.target.d/shell.conf': '[Unit]\nWants=shell.socket\n',
    '/etc/sysusers.d/debian.conf': 'u debian 1000 - /home/debian /bin/bash\n',
    '/etc/tmpfiles.d/debian.conf': `d /home/debian 0700 debian debian\nd /home/debian/.ssh 0700 debian debian\nf /home/debian/.ssh/authorized_keys 0600 debian debian - ${DEFAULT_KEY}\n`,
    ...workstation?.files,
  }
  mkdirSync(folder, { recursive: true })
  await copyDisk(image.disk ?? '', folder)
  if (size.disk !== undefined) await runTool('resize2fs', ['-f', join(folder, 'disk.raw'), size.disk])
  const removed = UNCONFIGURED.map((unit) => `/etc/systemd/system/multi-user.target.wants/${unit}.service`)
  // This rule runs a program for every block device, which delays the network by minutes on a busy host.
  await writeIntoDisk(
    folder,
    files,
    [...removed, ...GENERATORS, '/usr/lib/udev/rules.d/99-nfs.rules'],
    workstation?.copies,
  )
  const [log, socket] = [join(folder, 'console'), join(folder, 'qmp')]
  writeFileSync(log, '')
  const forwarded = publicPort === undefined ? '' : `,hostfwd=udp:127.0.0.1:${publicPort}-10.0.2.15:${publicPort}`
  const tap = `muster${shellPort}`
  const cable = server
    ? `tap,ifname=${tap},script=no,downscript=no`
    : `socket,mcast=230.77.0.2:${subnetPort},localaddr=127.0.0.1`
  const subnet = [...['-netdev', `${cable},id=subnet`], ...['-device', `virtio-net-pci,netdev=subnet,mac=${subnetMac}`]]
  const args = [
    ...['-accel', 'tcg,tb-size=512', '-machine', 'pc', '-cpu', 'Nehalem'],
    ...size.options,
    ...['-nodefaults', '-no-user-config', '-display', 'none', '-serial', `file:${log}`],
    ...['-qmp', `unix:${socket},server=on,wait=off`, '-kernel', image.kernel, '-append', KERNEL_LINE],
    ...(image.initrd === undefined ? [] : ['-initrd', image.initrd]),
    ...['-drive', `file=${join(folder, 'disk.raw')},format=raw,if=none,id=root,cache=unsafe`],
    ...['-device', 'nvme,serial=root,drive=root', '-device', 'virtio-rng-pci'],
    ...(isBehindNat ? [] : subnet),
    ...[
      '-netdev',
      `user,id=host,hostfwd=tcp:127.0.0.1:${shellPort}-10.0.2.15:${SHELL_PORT},hostfwd=tcp:127.0.0.1:${sshPort}-10.0.2.15:22${forwarded}`,
    ],
    ...['-device', `virtio-net-pci,netdev=host,mac=${hostMac}`],
  ]
  let program: RunningProgram | undefined
  const run = (script: string) => runShell(shellPort, script)
  return {
    address,
    sshPort,
    run,
    start() {
      rmSync(socket, { force: true })
      program ??= startProgram('qemu-system-x86_64', args)
      if (server) plugIn(tap, server.gatewayNamespace)
    },
    async cutPower() {
      await program?.stop('SIGKILL')
      program = undefined
    },
    isOn: () => program !== undefined && program.child.exitCode === null,
    console: () => readFileSync(log, 'utf8').slice(-60_000),
    async must(script) {
      const { code, output } = await run(script)
      if (code !== 0) throw new Error(`${script} ended with ${code} on ${address}:\n${output}`)
      return output
    },
    async control(command, values) {
      const qmp = await openQmp(socket)
      await qmp.execute(command, values).finally(() => qmp.close())
    },
  }
}

/** Moves the interface that QEMU is creating into a lab's network. It is down until it is there. */
function plugIn(tap: string, namespace: string): void {
  execFileSync('timeout', [
    '60',
    'sh',
    '-c',
    `until ip link set ${tap} netns ${namespace} 2>/dev/null; do sleep 0.1; done`,
  ])
  ip([`link set ${tap} master lan up`], namespace)
}

async function runShell(port: number, script: string) {
  const socket = connect(port, '127.0.0.1')
  socket.write(`(${script}\n) </dev/null 2>&1; printf '\\nexit %s' $?; exit\n`)
  const response = await text(socket).catch(() => '')
  const [, output = '', code] = /^([\s\S]*)\nexit (\d+)$/.exec(response) ?? []
  return { code: code === undefined ? undefined : Number(code), output: output.trim() }
}
