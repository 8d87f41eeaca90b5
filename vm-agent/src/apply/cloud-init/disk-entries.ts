import { digestText } from '@muster/contexts/context/digest.ts'
import { writeYaml } from '@muster/contexts/userdata/cloud-config/write-yaml.ts'
import {
  type ConfigMap,
  type ConfigNode,
  childOf,
  listNode,
  mapNode,
  scalarsIn,
} from '@muster/contexts/userdata/config-node.ts'

/** An entry of `disk_setup` or `fs_setup`. */
export interface DiskEntry {
  readonly node: ConfigNode
  /** A path, or a name such as `ephemeral0` that only cloud-init can resolve. */
  readonly device: string
  /** The number of the partition to format, if it names one. */
  readonly partition: string | undefined
  /** False if cloud-init itself skips the entry when the device holds data. */
  readonly canErase: boolean
  /** Identifies the entry, whatever the order of its keys. */
  readonly digest: string
}

/** Lists the entries that partition or format a disk. The rules are those of cloud-init's `cc_disk_setup.py`. */
export function diskEntriesOf(config: ConfigMap): readonly DiskEntry[] {
  const [tables, filesystems] = [childOf(config, 'disk_setup'), childOf(config, 'fs_setup')]
  const resolve = (name: string) => textAt(childOf(config, 'device_aliases'), name) ?? name
  const partitioning = Array.from(tables?.kind === 'map' ? tables.entries : [], ([name, { node }]) => {
    const canErase = isSet(node, 'overwrite') || textAt(node, 'layout')?.toLowerCase() === 'remove'
    return { node, device: resolve(name), partition: undefined, canErase }
  })
  const formatting = (filesystems?.kind === 'list' ? filesystems.items : []).map((node) => {
    const [, name = '', suffix] = /^(.*?)(?:\.(\d+|none|auto|any))?$/.exec(textAt(node, 'device') ?? '') ?? []
    // Without the key cloud-init searches for a free partition, but a null value means the whole disk.
    const fallback = node.kind === 'map' && node.entries.has('partition') ? 'none' : 'any'
    const partition = suffix ?? textAt(node, 'partition') ?? fallback
    // Unless it searches, cloud-init can format a device that is in use even without `overwrite`.
    const canErase = !/^(auto|any)$/i.test(partition) || isSet(node, 'replace_fs') || isSet(node, 'cmd')
    return { node, device: resolve(name), partition: /^\d+$/.test(partition) ? partition : undefined, canErase }
  })
  return [...partitioning, ...formatting].map((entry) => {
    const values = scalarsIn(entry.node).map(({ path, scalar }) => `${path.join('.')}=${scalar.value}`)
    return { ...entry, digest: digestText(JSON.stringify([entry.device, values.sort()])) }
  })
}

/** Returns the configuration as YAML, without these entries. */
export function withoutDiskEntries(config: ConfigMap, entries: readonly DiskEntry[]): string {
  const stays = (node: ConfigNode) => entries.every((entry) => entry.node !== node)
  const pairsOf = (map: ConfigMap) => Array.from(map.entries, ([key, { node }]) => [key, node] as const)
  const filter = (key: string, node: ConfigNode) => {
    if (key === 'fs_setup' && node.kind === 'list') return listNode(node.items.filter(stays), node.span)
    if (key !== 'disk_setup' || node.kind !== 'map') return node
    const tables = pairsOf(node).filter(([, table]) => stays(table))
    return mapNode(tables, node.span)
  }
  const pairs = pairsOf(config).map(([key, node]) => [key, filter(key, node)] as const)
  return writeYaml(mapNode(pairs, config.span))
}

function textAt(node: ConfigNode | undefined, key: string): string | undefined {
  const child = childOf(node, key)
  return child?.kind === 'scalar' ? child.text : undefined
}

function isSet(node: ConfigNode, key: string): boolean {
  const child = childOf(node, key)
  return child !== undefined && !(child.kind === 'scalar' && child.value === false)
}
