import { chmod, mkdir, realpath } from 'node:fs/promises'
import { GATEWAY_STATE_FOLDER, type MountRequest } from '@muster/clouds/cloud/gateway-setup.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { installError, readText, runTool, tryTool, writePublicFile } from './host.ts'

const LABEL = 'muster-gateway'
const BY_ID = '/dev/disk/by-id'
const FSTAB = '/etc/fstab'
/** How long a device or a folder may take to appear after its cloud has attached it. */
const APPEAR_TIMEOUT_MS = 90_000
/** How long udev gets to link a device's serial number, before the cloud's guess of its path is tried. */
const SERIAL_TIMEOUT_MS = 15_000
const POLL_MS = 250
/** A device has the volume's size within this share, because some clouds count in GB. */
const SIZE_TOLERANCE = 0.08

type DeviceAccess = Extract<MountRequest['access'], { type: 'device' }>

/** Whether the state volume is mounted. */
export async function isStateMounted(): Promise<boolean> {
  return (await tryTool(['findmnt', '--mountpoint', GATEWAY_STATE_FOLDER])).exitCode === 0
}

/** Mounts the state volume, now and at every boot. It formats only a blank device. @throws {AgentError} install-failed */
export async function mountStateVolume({ access, sizeGiB }: MountRequest): Promise<void> {
  if (!(await isStateMounted())) {
    const entry =
      access.type === 'folder'
        ? `${await waitFor(() => findFolder(access.path))} ${GATEWAY_STATE_FOLDER} none bind,nofail 0 0`
        : `UUID=${await ensureFilesystem(await waitFor((waitedMs) => findDevice(access, sizeGiB, waitedMs)))} ${GATEWAY_STATE_FOLDER} ext4 nodev,nosuid,nofail 0 2`
    const others = ((await readText(FSTAB)) ?? '')
      .split('\n')
      .filter((line) => line !== '' && line.split(/\s+/)[1] !== GATEWAY_STATE_FOLDER)
    await writePublicFile(FSTAB, `${[...others, entry].join('\n')}\n`)
    await mkdir(GATEWAY_STATE_FOLDER, { recursive: true })
    await runTool(['mount', GATEWAY_STATE_FOLDER])
    // With `nofail`, mount succeeds if it does not find the device.
    if (!(await isStateMounted())) throw installError(`The state volume is not mounted on ${GATEWAY_STATE_FOLDER}`)
  }
  await chmod(GATEWAY_STATE_FOLDER, 0o755)
}

/**
 * Gives a blank device a filesystem.
 *
 * @returns the filesystem's UUID
 * @throws {AgentError} install-failed - the device holds anything but a gateway's filesystem
 */
export async function ensureFilesystem(device: string): Promise<string> {
  if ((await signatureOf(device)).size === 0) {
    await runTool(['mkfs.ext4', '-q', '-L', LABEL, '-m', '0', device])
    // systemd unmounts a device that udev has not announced.
    await tryTool(['udevadm', 'trigger', '--settle', device])
  }
  const signature = await signatureOf(device)
  const uuid = signature.get('UUID')
  if (signature.get('LABEL') === LABEL && uuid !== undefined) return uuid
  throw installError(
    `The state volume (${device}) holds ${signature.get('TYPE') ?? signature.get('PTTYPE') ?? 'unknown'} data that is not a gateway's`,
    'Muster does not overwrite it. Check in the cloud which volume is attached to the gateway.',
  )
}

/** The tags of blkid(8), such as `TYPE`. Empty for a blank device. */
async function signatureOf(device: string): Promise<ReadonlyMap<string, string>> {
  // blkid ends the same way for a blank device as for one that it cannot read.
  await runTool(['dd', `if=${device}`, 'of=/dev/null', 'bs=1M', 'count=1', 'status=none'])
  const { exitCode, text } = await tryTool(['blkid', '--probe', '--output=export', device])
  if (exitCode === 2 && text === '') return new Map()
  const tags = Array.from(text.matchAll(/^(\w+)=(.*)$/gm), ([, tag = '', value = '']) => [tag, value] as const)
  return new Map([['DEVNAME', device], ...tags])
}

/** Returns the path of a shared folder, once it is mounted. */
export async function findFolder(path: string): Promise<string | undefined> {
  // Until the cloud has mounted it, the folder would be on the instance's own disk.
  const { exitCode, text } = await tryTool(['findmnt', '--noheadings', '--output=TARGET', '--target', path])
  return exitCode === 0 && text !== '/' ? path : undefined
}

/** Returns the state volume's device, or undefined if it has not appeared yet. */
export async function findDevice(
  { serial, path }: DeviceAccess,
  sizeGiB: number,
  waitedMs: number,
): Promise<string | undefined> {
  const links = serial === undefined ? [] : await namesIn(BY_ID)
  const link = links.find((name) => name.includes(serial ?? '') && !/-part\d+$/.test(name))
  if (link !== undefined) return await realpath(`${BY_ID}/${link}`)
  const labeled = await tryTool(['blkid', '--cache-file=/dev/null', '--output=device', `--match-token=LABEL=${LABEL}`])
  if (labeled.exitCode === 0) return labeled.text.split('\n')[0]
  // Device names change with the order of attachment, so a path is trusted only for a blank disk of the right size.
  if (path === undefined || (serial !== undefined && waitedMs < stretched(systemClock, SERIAL_TIMEOUT_MS)))
    return undefined
  const bytes = Number((await tryTool(['blockdev', '--getsize64', path])).text)
  const hasSize = Math.abs(bytes / (sizeGiB * 2 ** 30) - 1) < SIZE_TOLERANCE
  return hasSize && (await signatureOf(path)).size === 0 ? path : undefined
}

async function waitFor(find: (waitedMs: number) => Promise<string | undefined>): Promise<string> {
  const startedAt = systemClock.monotonic()
  for (;;) {
    const waitedMs = systemClock.monotonic() - startedAt
    const found = await find(waitedMs)
    if (found !== undefined) return found
    if (waitedMs > stretched(systemClock, APPEAR_TIMEOUT_MS)) {
      throw installError(
        `The state volume did not appear within ${stretched(systemClock, APPEAR_TIMEOUT_MS) / 1000} s`,
        'The image may not support adding disks while it runs. Reboot the gateway in the cloud, and run "muster up" again.',
      )
    }
    await systemClock.sleep(POLL_MS)
  }
}
