import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { testAppliance } from '../appliance/build.ts'
import type { Variant } from '../image/recipe.ts'
import { runWithMounts } from '../image/run-tool.ts'
import { testImage } from '../image/test-image.ts'
import { DEBIAN_MIRROR } from '../machines/debian-proxy.ts'
import { WORKSTATION_PACKAGES } from '../machines/workstation.ts'
import { startProgram } from '../program.ts'
import { freePort } from '../running/free-port.ts'
import { createGuest, type Guest, type GuestParts, HOST_ADDRESS, SHELL_PORT } from './guest.ts'

/** What a worker would install, because the guests have no mirror. */
export const WORKER_PACKAGES = 'wireguard-tools wireguard-go nfs-common slurmd slurm-client munge rsync'.split(' ')
/** What a head would install besides those. */
const HEAD_PACKAGES =
  'nfs-kernel-server slurmctld slurmdbd mariadb-server-core mariadb-client-core libpmix2 quota cron nftables'.split(' ')

/** Only the test's own shell gets in. */
const FIREWALL = `table inet filter {
  chain input {
    type filter hook input priority filter; policy drop
    iif lo accept
    ct state established,related accept
    tcp dport ${SHELL_PORT} accept
  }
  chain forward {
    type filter hook forward priority filter; policy drop
  }
}
`

/** Copies the root file system, the kernel and the initrd out of the appliance `$2`, and adds the layer `$3`. */
const UNPACK_APPLIANCE = `cd "$1"
qemu-img convert -O raw "$2" whole.raw
dd if=whole.raw of=root.raw bs=1M iflag=skip_bytes skip=$(($(partx --noheadings --nr 3 -o START whole.raw) * 512)) conv=sparse
rm whole.raw
resize2fs -f root.raw 4G
truncate --size=4G root.raw
mkdir tree; mount -o loop root.raw tree
cp -a "$3/var/lib/muster" tree/var/lib/
cp tree/boot/vmlinuz-* kernel; cp tree/boot/initrd.img-* initrd
umount tree`

type Contents = Partial<NonNullable<GuestParts['workstation']>>

/**
 * Powers on somebody's Debian 12 computer, with a user, a closed firewall and a NAT. It has the base image already, which
 * would take an hour to build under emulation.
 */
export async function startWorkstationGuest(
  stack: AsyncDisposableStack,
  variant: Variant,
  { files: more = {}, copies = {} }: Contents,
): Promise<Guest> {
  const image = await testImage(variant, {
    installed: WORKSTATION_PACKAGES,
    containerPackages: WORKER_PACKAGES,
    hasDisk: true,
  })
  const files = {
    '/etc/nftables.conf': FIREWALL,
    '/etc/systemd/system/sysinit.target.d/firewall.conf': '[Unit]\nWants=nftables.service\n',
    ...more,
  }
  return await powerOn(stack, { name: 'desktop', image, workstation: { files, copies } })
}

/** Powers on a Debian 12 server in a lab's network. Its base image has the packages of a gateway, a head and a worker. */
export async function startServerGuest(
  stack: AsyncDisposableStack,
  server: NonNullable<GuestParts['server']>,
): Promise<Guest> {
  const containerPackages = [...WORKER_PACKAGES, ...HEAD_PACKAGES, 'socat']
  const image = await testImage('stock', { installed: WORKSTATION_PACKAGES, containerPackages, hasDisk: true })
  const files = { '/etc/muster/agent.conf': 'lend_disk_gib = 3\n' }
  return await powerOn(stack, { name: 'server', image, workstation: { files, copies: {} }, server })
}

/** Powers on the release's appliance behind a NAT. It also has the base image, but installs its packages from Debian's mirror. */
export async function startApplianceGuest(stack: AsyncDisposableStack, { files: more = {} }: Contents): Promise<Guest> {
  const { qcow2 } = await testAppliance()
  const [baseImage = ''] = (await testImage('stock', { containerPackages: WORKER_PACKAGES })).layers
  const folder = makeFolder(stack)
  await runWithMounts(UNPACK_APPLIANCE, [folder, qcow2, baseImage])
  const port = await freePort()
  const proxy = startProgram('socat', [`TCP-LISTEN:${port},bind=127.0.0.1,fork`, DEBIAN_MIRROR])
  stack.defer(async () => void (await proxy.stop()))
  const files = { '/etc/environment': `http_proxy=http://${HOST_ADDRESS}:${port}\nno_proxy=${HOST_ADDRESS}\n`, ...more }
  const image = { disk: join(folder, 'root.raw'), kernel: join(folder, 'kernel'), initrd: join(folder, 'initrd') }
  return await powerOn(stack, { name: 'appliance', image, workstation: { files, copies: {} } })
}

async function powerOn(
  stack: AsyncDisposableStack,
  parts: Pick<GuestParts, 'name' | 'image' | 'workstation' | 'server'>,
): Promise<Guest> {
  const guest = await createGuest({ ...parts, folder: makeFolder(stack), number: 99, subnetPort: 0, userData: '' })
  stack.defer(guest.cutPower)
  guest.start()
  return guest
}

function makeFolder(stack: AsyncDisposableStack): string {
  return stack.use(mkdtempDisposableSync(join(tmpdir(), 'muster-kernel-'))).path
}
