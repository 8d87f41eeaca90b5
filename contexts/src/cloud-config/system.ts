import { findLayout } from '../distributions/distributions.ts'
import { isHostName } from '../plugins/names.ts'
import { addressOf, DEFAULT_MOUNT_POINT, type MountResource, type Resource } from '../resources/resource.ts'
import { type ConfigNode, childOf, listNode } from '../userdata/config-node.ts'
import { normalizePath } from './files.ts'
import type { Planning } from './planning.ts'
import { attempt, checkedAt, flagAt, isOneLine, originOf, readEach, reject, textOf } from './read-values.ts'

/** cloud-init's defaults, without the option that orders the mount after its own unit. */
const DEFAULT_FIELDS = [undefined, undefined, 'auto', 'defaults,nofail,_netdev', '0', '2']
/** Device names that only the cloud's metadata can resolve. */
const METADATA_DEVICE = /^(?:ami|root|swap|ephemeral\d*|ebs\d*)(?:\.\d+)?$/
/** File systems that the kernel mounts without a helper program. */
const LOCAL_TYPE =
  /^(?:auto|none|bind|swap|ext[234]|xfs|btrfs|vfat|iso9660|udf|squashfs|tmpfs|ramfs|hugetlbfs|overlay|9p|virtiofs)$/

const SSHD_PATHS = [
  '/etc/ssh/',
  '/etc/default/ssh',
  '/etc/sysconfig/sshd',
  ...['/etc', '/lib', '/usr/lib'].flatMap((top) => [`${top}/systemd/system/ssh.`, `${top}/systemd/system/sshd.`]),
]

/** At a first boot, sshd starts after the files are written. The agent adds the restarts of the machine's other daemons. */
export function planSshdRestart(files: readonly Resource[]): readonly Resource[] {
  const file = files.find((one) => 'path' in one && SSHD_PATHS.some((start) => one.path.startsWith(start)))
  return file === undefined ? [] : [{ kind: 'restart', unit: 'sshd', paths: SSHD_PATHS, origin: file.origin }]
}

/** Plans `hostname` and `fqdn`. Enterprise Linux prefers the fully qualified name, and Debian the short one. */
export function planHostname({ root, facts, problems }: Planning): readonly Resource[] {
  const name = attempt(problems, 'the host name', () => {
    const [hostname, given] = ['hostname', 'fqdn'].map((key) =>
      checkedAt(root, key, isHostName, 'a host name of letters, digits and dashes'),
    )
    if (flagAt(root, 'preserve_hostname') === true) return undefined
    const fqdn = given ?? (hostname?.includes('.') === true ? hostname : undefined)
    const prefersFqdn = flagAt(root, 'prefer_fqdn_over_hostname') ?? findLayout(facts.os)?.packageManager === 'dnf'
    if (prefersFqdn && fqdn !== undefined) return fqdn
    return given === undefined ? hostname?.split('.')[0] : (hostname ?? given.split('.')[0])
  })
  return name === undefined
    ? []
    : [{ kind: 'hostname', name, origin: originOf(childOf(root, 'hostname') ?? childOf(root, 'fqdn') ?? root) }]
}

/** Plans `timezone`. Only the machine knows whether the zone exists. */
export function planTimezone({ root, problems }: Planning): readonly Resource[] {
  const isZone = (text: string) => text.length <= 64 && /^[A-Za-z][\w+-]*(?:\/[\w+-]+)*$/.test(text)
  const zone = attempt(problems, 'it', () => checkedAt(root, 'timezone', isZone, 'a name such as Europe/Zurich'))
  return zone === undefined ? [] : [{ kind: 'timezone', zone, origin: originOf(childOf(root, 'timezone') ?? root) }]
}

/** Plans `mounts`. Network and FUSE file systems are `remote`: they need a package, so they are mounted after packages. */
export function planMounts({ root, problems, passed }: Planning): Record<'local' | 'remote', readonly MountResource[]> {
  const defaults = attempt(problems, 'it', () => fieldsOf(childOf(root, 'mount_default_fields'))) ?? []
  const others: ConfigNode[] = []
  const canceled: MountResource[] = []
  let mounts: MountResource[] = []
  let usesDefault = false
  readEach(root, 'mounts', problems, (item) => {
    const fields = fieldsOf(item)
    const [name, path, ...rest] = DEFAULT_FIELDS.map((field, at) => fields[at] ?? defaults[at] ?? field)
    if (name === undefined) reject(item, 'A mount needs a device')
    const device = resolveAlias(name, childOf(root, 'device_aliases'))
    if (METADATA_DEVICE.test(device)) others.push(item)
    // An entry without a mount point cancels earlier ones for the device.
    else if (path === undefined) mounts = mounts.filter((one) => one.device !== device)
    else mounts.push(toMount(item, [device, path, ...rest]))
    if (path?.replace(/\/$/, '') === DEFAULT_MOUNT_POINT) usesDefault = true
    if (path === undefined && (device === 'ephemeral0' || !METADATA_DEVICE.test(device)))
      canceled.push({ ...toMount(item, [device, '/', 'none', 'defaults', '0', '0']), path: 'none', isAbsent: true })
  })
  if (!usesDefault) mounts = cancelDefaultMounts([...canceled, ...mounts])
  if (others[0] !== undefined) passed.push({ module: 'mounts', key: 'mounts', node: listNode(others, others[0].span) })
  // A disk's name depends on the hypervisor, so texts list several for one mount point.
  mounts = [...Map.groupBy(mounts, addressOf).values()].flatMap((same) => {
    const [one, ...alternatives] = same
    return one !== undefined && alternatives.some(({ device }) => device !== one.device)
      ? { ...one, alternatives }
      : same
  })
  // Later mounts may lie inside a remote one, or bind a part of it.
  const first = mounts.findIndex(({ type, device }) => !LOCAL_TYPE.test(type) || /^\/\/|^[^/=]+:\//.test(device))
  return first === -1 ? { local: mounts, remote: [] } : { local: mounts.slice(0, first), remote: mounts.slice(first) }
}

/** An entry below the default mount point needs it free, even if it is a later entry that moves the disk. */
function cancelDefaultMounts(mounts: readonly MountResource[]): MountResource[] {
  const devices = mounts.map(({ device }) => device)
  return mounts.map((one) => ({
    ...one,
    cancelsDefaultOf: one.path.startsWith(`${DEFAULT_MOUNT_POINT}/`) ? devices : [one.device],
  }))
}

function toMount(item: ConfigNode, fields: readonly (string | undefined)[]): MountResource {
  const [device = '', path = '', type = '', options = '', dump = '', pass = ''] = fields
  const hint = 'Separate the options with commas, and put them in quotes.'
  if (!path.startsWith('/') && type !== 'swap') reject(item, 'The mount point must be an absolute path')
  if (/\s/.test(type + options)) reject(item, 'The type and the options of a mount cannot contain spaces', hint)
  if (!/^\d$/.test(dump) || !/^\d$/.test(pass)) reject(item, 'The last two fields of a mount must be numbers', hint)
  return {
    kind: 'mount',
    device: unescapeField(device),
    path: path.startsWith('/') ? normalizePath(unescapeField(path)) : 'none',
    type,
    options,
    dump: Number(dump),
    pass: Number(pass),
    origin: originOf(item),
  }
}

function fieldsOf(node: ConfigNode | undefined): readonly (string | undefined)[] {
  if (node === undefined) return []
  if (node.kind !== 'list' || node.items.length > DEFAULT_FIELDS.length) {
    reject(
      node,
      'A mount must be a list of up to six fields',
      'Write [DEVICE, PATH, TYPE, "OPTIONS"], with the options in quotes.',
    )
  }
  return node.items.map((item) => {
    const text = textOf(item, 'A field')
    if (!isOneLine(text)) reject(item, 'A field must be one line')
    return (item.kind === 'scalar' && item.value === null) || text === '' ? undefined : text
  })
}

/** An alias also works with a partition number, as in `data.1`. */
function resolveAlias(device: string, aliases: ConfigNode | undefined): string {
  const [, name = device, partition = ''] = /^(.+)(\.\d+)$/.exec(device) ?? []
  const target = childOf(aliases, name)
  if (target === undefined) return device
  const path = textOf(target, 'A device alias')
  if (!isOneLine(path)) reject(target, 'A device must be one line')
  return (partition === '' ? path : path.replace(/^\/dev\/(?=\w+$)/, '')) + partition
}

/** cloud-init copies fields to fstab as they are, so a space is written as `\040`. */
function unescapeField(text: string): string {
  return text.replaceAll('\\040', ' ')
}
