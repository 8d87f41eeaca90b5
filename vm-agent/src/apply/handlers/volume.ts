import { posix } from 'node:path'
import { STATE_GROUP } from '@muster/contexts/resources/cluster-setup.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { throwIfStopped } from '../apply-error.ts'
import { volumeUuid } from '../filesystem/volume-uuid.ts'
import { resolveOn, type TargetMachine, type ToolCall } from '../machine.ts'
import { firstLineOf } from '../programs/program-output.ts'
import {
  type Finding,
  type NotDoneNote,
  notDoneHere,
  type Performed,
  type ResourceHandler,
  type ResourceOf,
  UP_TO_DATE,
} from './handler.ts'
import { linkHandler } from './link.ts'
import { mountHandler } from './mount.ts'

type Volume = ResourceOf<'volume'>

const GIB = 2 ** 30
const BY_ID = '/dev/disk/by-id'
/** How long a device or a folder may take to appear after its cloud has attached it. */
const APPEAR_TIMEOUT_MS = 90_000
/** How long udev gets to link a device's serial number, before the cloud's guess of its path is tried. */
const SERIAL_TIMEOUT_MS = 15_000
const POLL_MS = 1_000
/** Timeout for formatting or growing, which takes minutes on a large, slow volume. */
const WORK_TIMEOUT_MS = 3_600_000
/** A device counts as large enough at this share of the volume's size, because some clouds count in GB. */
const MIN_SIZE_SHARE = 0.93
/** ext4 leaves out a last block group that is too small to be useful. */
const UNUSED_BYTES = 128 * 2 ** 20
/** The percentage of blocks that only root and `STATE_GROUP` may fill. */
const RESERVED_PERCENT = 2

/** Mounts a volume. The only data that it ever writes is a filesystem on a device that is both new and blank. */
export const volumeHandler: ResourceHandler<'volume'> = {
  kind: 'volume',
  async inspect(desired, machine) {
    const { isLive, isRoot } = machine.setting
    if (!isLive) return inspectInTree(desired, machine)
    if (!isRoot) return notDoneHere(`only root can mount the volume ${desired.name}`, true)
    const found = await locate(desired, machine, 0)
    if (found !== undefined) return inspectFound(desired, found, machine)
    return {
      action: 'create',
      notes: ['has not appeared yet'],
      async perform(target) {
        if (target.isPreview) return undefined
        const late = await waitFor(desired, target)
        return late === undefined
          ? failed(notAppeared(desired))
          : carryOut(await inspectFound(desired, late, target), target)
      },
    }
  },
}

/** A tree has no mounts, so a link takes their place. */
async function inspectInTree(desired: Volume, machine: TargetMachine): Promise<Finding> {
  const { source, origin, name } = desired
  const path = await resolveOn(machine, desired.path, { followLast: false })
  const isFolder = (await machine.tree.entry(path))?.type === 'directory'
  if (source.type === 'device' || (isFolder && (await machine.tree.names(path)).length > 0)) {
    const reason = `the volume ${name} was not mounted on ${path}: the target is not the running system`
    return { ...UP_TO_DATE, notDone: [{ reason, needsRoot: false, isSkipped: true }] }
  }
  const link = { kind: 'link', path, target: posix.relative(posix.dirname(path), source.path), origin } as const
  if (!isFolder) return linkHandler.inspect(link, machine)
  return {
    action: 'create',
    async perform(target) {
      await target.change([{ do: 'remove', path }])
      return carryOut(await linkHandler.inspect(link, target), target)
    },
  }
}

/** `signature` has the tags of blkid(8), such as `TYPE` and `UUID`. It is empty for a blank device. */
type Found =
  | { readonly folder: string }
  | { readonly device: string; readonly bytes: number; readonly signature: ReadonlyMap<string, string> }

type Device = Extract<Found, { device: string }>

async function waitFor(desired: Volume, machine: TargetMachine): Promise<Found | undefined> {
  const { clock, signal } = machine.setting
  const startedAt = clock.monotonic()
  machine.report(`waiting for the volume ${desired.name} to appear`)
  while (clock.monotonic() - startedAt < stretched(clock, APPEAR_TIMEOUT_MS)) {
    await clock.sleep(POLL_MS, signal).catch(() => throwIfStopped(signal))
    const found = await locate(desired, machine, (clock.monotonic() - startedAt) / stretched(clock, 1))
    if (found !== undefined) return found
  }
  return undefined
}

async function locate(desired: Volume, machine: TargetMachine, waitedMs: number): Promise<Found | undefined> {
  const { source } = desired
  if (source.type === 'folder') {
    // Until the cloud has mounted it, the folder would be on the machine's own disk.
    const point = await outputOf(machine, ['findmnt', '--noheadings', '--output=TARGET', '--target', source.path])
    return point === undefined || point === '/' ? undefined : { folder: source.path }
  }
  const { serial, path } = source
  const links = serial === undefined ? [] : await machine.tree.names(BY_ID)
  const link = links.find((name) => name.includes(serial ?? '') && !/-part\d+$/.test(name))
  if (link !== undefined) return probeDevice(machine, await resolveOn(machine, `${BY_ID}/${link}`))
  const byUuid = [
    'blkid',
    '--cache-file=/dev/null',
    '--output=device',
    `--match-token=UUID=${volumeUuid(desired.id)}`,
  ] as const
  const [known] = (await outputOf(machine, byUuid))?.split('\n') ?? []
  if (known !== undefined) return probeDevice(machine, known)
  // Device names change with the order of attachment, so a path is trusted only for a disk that looks like a new volume.
  if (!desired.isNew || path === undefined || (serial !== undefined && waitedMs < SERIAL_TIMEOUT_MS)) return undefined
  const guessed = await probeDevice(machine, path)
  return guessed?.signature.size === 0 && isLargeEnough(guessed, desired) ? guessed : undefined
}

/** Reads a block device's size and signature. @returns undefined if the device is missing or unreadable */
export async function probeDevice(machine: TargetMachine, device: string): Promise<Device | undefined> {
  const bytes = Number(await outputOf(machine, ['blockdev', '--getsize64', device]))
  // blkid ends the same way for a blank device as for one that it cannot read.
  const read = await outputOf(machine, ['dd', `if=${device}`, 'of=/dev/null', 'bs=1M', 'count=1', 'status=none'])
  if (!(bytes > 0) || read === undefined) return undefined
  const { exitCode, output } = await machine.runTool({ argv: ['blkid', '--probe', '--output=export', device] })
  const text = new TextDecoder().decode(output)
  if (exitCode === 2 && text.trim() === '') return { device, bytes, signature: new Map() }
  const tags = Array.from(text.matchAll(/^(\w+)=(.*)$/gm), ([, tag = '', value = '']) => [tag, value] as const)
  return { device, bytes, signature: new Map([['DEVNAME', device], ...tags]) }
}

async function inspectFound(desired: Volume, found: Found, machine: TargetMachine): Promise<Finding> {
  const { name, path, origin, isNew } = desired
  if ('folder' in found) {
    if (found.folder === path) return UP_TO_DATE
    const entry = { device: found.folder, type: 'none', options: 'bind,nofail', dump: 0, pass: 0 }
    return mountHandler.inspect({ kind: 'mount', path, origin, ...entry }, machine)
  }
  const { device, signature } = found
  if (signature.size === 0) {
    if (isNew)
      return {
        action: 'create',
        notes: [`${device} is new and blank`],
        perform: (target) => format(desired, found, target),
      }
    const hint = `If it never held data, delete it with "muster volume delete", or run mkfs.ext4 ${device} on the machine.`
    return refused(`the volume ${name} (${device}) has no filesystem, and only a new volume is formatted`, hint)
  }
  const [uuid, type] = [signature.get('UUID'), signature.get('TYPE')]
  if (
    signature.get('USAGE') !== 'filesystem' ||
    uuid === undefined ||
    type === undefined ||
    (isNew && uuid !== volumeUuid(desired.id))
  ) {
    const content = type ?? signature.get('PTTYPE') ?? 'unknown'
    const reason = `the volume ${name} (${device}) ${isNew ? 'is new, but not blank' : 'has no filesystem that can be mounted'}: it holds ${content} data`
    return refused(reason, `Inspect it on the machine with wipefs ${device}. Muster does not overwrite it.`)
  }
  const options = `defaults,nofail${type === 'ext4' ? `,resgid=${STATE_GROUP.gid}` : ''}`
  const mount = await mountHandler.inspect(
    { kind: 'mount', device: `UUID=${uuid}`, path, type, options, dump: 0, pass: 2, origin },
    machine,
  )
  const isSmall = type === 'ext4' && (!isLargeEnough(found, desired) || (await canGrow(found, machine)))
  if (mount.action === 'none' && !isSmall && (await isMounted(machine, path, device))) return mount
  return {
    action: mount.action === 'none' ? 'update' : mount.action,
    notes: [...(mount.notes ?? []), ...(isSmall ? ['its filesystem grows'] : [])],
    async perform(target) {
      if (!target.isPreview && uuid === volumeUuid(desired.id)) await removeUnsupportedQuotas(device, target)
      const mounted = await carryOut(mount, target)
      if (target.isPreview || (mounted?.notDone ?? []).length > 0) return mounted
      if (!(await isMounted(target, path, device)))
        return failed({ reason: `another filesystem is mounted on ${path}`, hint: 'Restart the machine.' })
      return isSmall ? grow(desired, device, target) : undefined
    },
  }
}

/** What the mount point holds is copied to the new filesystem, because packages may have put their first files there. */
async function format(desired: Volume, { device }: Device, machine: TargetMachine): Promise<Performed | undefined> {
  if (machine.isPreview) return undefined
  machine.report(`formatting the new volume ${desired.name}`)
  const point = await resolveOn(machine, desired.path)
  const entry = (await isMounted(machine, point)) ? undefined : await machine.tree.entry(point)
  const content = entry?.type === 'directory' ? ['-d', point, '-E', `root_owner=${entry.uid}:${entry.gid}`] : []
  const argv = [
    'mkfs.ext4',
    '-q',
    '-U',
    volumeUuid(desired.id),
    '-m',
    `${RESERVED_PERCENT}`,
    ...content,
    ...(desired.hasQuotas === true && (await supportsQuotas(machine)) ? ['-O', 'quota'] : []),
    device,
  ] as const
  const result = await machine.runTool({ argv, timeoutMs: WORK_TIMEOUT_MS })
  // systemd unmounts a device that udev has not announced.
  await machine.runTool({ argv: ['udevadm', 'trigger', '--settle', device] })
  const formatted = result.exitCode === 0 ? await probeDevice(machine, device) : undefined
  if (formatted === undefined || formatted.signature.size === 0)
    return failed({ reason: `the volume ${desired.name} could not be formatted: ${firstLineOf(result)}` })
  return carryOut(await inspectFound(desired, formatted, machine), machine)
}

async function supportsQuotas(machine: TargetMachine): Promise<boolean> {
  return (await outputOf(machine, ['modprobe', 'quota_v2'])) !== undefined
}

/** A kernel without quotas refuses to mount a filesystem that has them. tune2fs leaves a mounted one unchanged. */
async function removeUnsupportedQuotas(device: string, machine: TargetMachine): Promise<void> {
  const header = (await outputOf(machine, ['dumpe2fs', '-h', device])) ?? ''
  if (!/^Filesystem features:.* quota\b/m.test(header) || (await supportsQuotas(machine))) return
  machine.report(`turning off the quotas of ${device}, because this kernel has none`)
  await machine.runTool({ argv: ['tune2fs', '-O', '^quota', device], timeoutMs: WORK_TIMEOUT_MS })
}

async function canGrow({ device, bytes }: Device, machine: TargetMachine): Promise<boolean> {
  const header = (await outputOf(machine, ['dumpe2fs', '-h', device])) ?? ''
  const [count, size] = [/^Block count:\s+(\d+)/m, /^Block size:\s+(\d+)/m].map((field) =>
    Number(field.exec(header)?.[1]),
  )
  return bytes - (count ?? 0) * (size ?? 0) > UNUSED_BYTES
}

/** A filesystem that stays small is still usable, so that is no failure: the volume's dependents must start. */
async function grow({ name, sizeGiB }: Volume, device: string, machine: TargetMachine): Promise<Performed | undefined> {
  machine.report(`growing the volume ${name}`)
  // A SCSI disk does not announce its new size.
  const rescan = `/sys/class/block/${posix.basename(device)}/device/rescan`
  await machine.runTool({ argv: ['sh', '-c', '[ ! -e "$1" ] || echo 1 >"$1"', 'rescan', rescan] })
  const result = await machine.runTool({ argv: ['resize2fs', device], timeoutMs: WORK_TIMEOUT_MS })
  const now = await probeDevice(machine, device)
  if (result.exitCode === 0 && now !== undefined && isLargeEnough(now, { sizeGiB })) return undefined
  const why = result.exitCode === 0 ? 'its device has not grown yet' : `resize2fs ${device} failed`
  return { warnings: [{ code: 'not-grown', message: `the volume ${name} is smaller than ${sizeGiB} GiB: ${why}` }] }
}

function isLargeEnough({ bytes }: Device, { sizeGiB }: Pick<Volume, 'sizeGiB'>): boolean {
  return bytes >= sizeGiB * GIB * MIN_SIZE_SHARE
}

async function isMounted(machine: TargetMachine, point: string, device?: string): Promise<boolean> {
  const source = device === undefined ? [] : ['--source', device]
  return (await outputOf(machine, ['findmnt', '--mountpoint', point, ...source])) !== undefined
}

/** @returns undefined if the tool failed */
async function outputOf(machine: TargetMachine, argv: ToolCall['argv']): Promise<string | undefined> {
  const { exitCode, output } = await machine.runTool({ argv })
  return exitCode === 0 ? new TextDecoder().decode(output).trim() : undefined
}

async function carryOut({ perform, notDone = [] }: Finding, machine: TargetMachine): Promise<Performed | undefined> {
  return perform === undefined ? { notDone, isUnchanged: true } : perform(machine)
}

function notAppeared({ name, source }: Volume): Pick<NotDoneNote, 'reason' | 'hint'> {
  const where =
    source.type === 'device' && source.serial !== undefined
      ? `with the serial number ${source.serial}`
      : `at ${source.path}`
  return {
    reason: `the volume ${name} did not appear ${where} within ${APPEAR_TIMEOUT_MS / 1000} s`,
    hint: 'Check in the cloud that it is attached to this machine.',
  }
}

function failed(note: Pick<NotDoneNote, 'reason' | 'hint'>): Performed {
  return { notDone: [{ ...note, needsRoot: false }] }
}

function refused(reason: string, hint: string): Finding {
  return { ...notDoneHere(reason, false), notDone: [{ reason, hint, needsRoot: false }] }
}
