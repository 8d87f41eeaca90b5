import type { TreeReader } from '../filesystem/entry.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import { resolveInRoot } from '../filesystem/resolve-in-root.ts'
import type { InstalledPackage, InstalledPackages } from './package-manager.ts'

const STATUS = '/var/lib/dpkg/status'
/** dpkg's journal: numbered files with the entries that it has not merged into the status file yet. */
const UPDATES = '/var/lib/dpkg/updates'
const MAX_BYTES = 64 * 1024 * 1024

/** States in which a package's files are on the machine. @see "Package states" in dpkg(1) */
const STATES: Readonly<Record<string, InstalledPackage['state']>> = {
  installed: 'installed',
  'triggers-pending': 'installed',
  'triggers-awaited': 'unconfigured',
  'half-configured': 'unconfigured',
  unpacked: 'unconfigured',
  'half-installed': 'damaged',
}

/** Reads dpkg's database from its files, which needs neither dpkg nor a running system. */
export async function readDpkgStatus(tree: TreeReader): Promise<InstalledPackages> {
  const paths = [STATUS, ...(await listDpkgUpdates(tree))]
  const texts: string[] = []
  // A running dpkg may delete a journal file at any time.
  for (const path of paths) {
    const reading = readOptionalText(tree, path, MAX_BYTES)
    texts.push((await (path === STATUS ? reading : reading.catch(() => ''))) ?? '')
  }
  return parseDpkgStatus(texts.join('\n\n'))
}

/** Lists dpkg's journal files. There are none unless dpkg is running or was interrupted. */
export async function listDpkgUpdates(tree: TreeReader): Promise<readonly string[]> {
  const names = await tree.names(await resolveInRoot(tree, UPDATES))
  return names.filter((name) => /^\d+$/.test(name)).map((name) => `${UPDATES}/${name}`)
}

/** Parses status entries. A later entry for a package replaces an earlier one. */
export function parseDpkgStatus(text: string): InstalledPackages {
  const entries = text.split(/\n{2,}/).map((entry) => (field: string) => {
    const start = `\n${entry}`.indexOf(`\n${field}: `)
    return start === -1 ? '' : (entry.slice(start + field.length + 2).split('\n', 1)[0] ?? '').trim()
  })
  const native = entries.find((get) => get('Package') === 'dpkg')?.('Architecture')
  const packages = new Map<string, InstalledPackage>()
  for (const get of entries) {
    const architecture = get('Architecture')
    const isForeign = native !== undefined && ![native, 'all', ''].includes(architecture)
    const name = isForeign ? `${get('Package')}:${architecture}` : get('Package')
    const [, flag, status = ''] = get('Status').split(' ')
    const state = flag === 'reinstreq' ? 'damaged' : STATES[status]
    const virtual = isForeign ? [] : (get('Provides').match(/(?<=^|, )[^\s,]+/g) ?? [])
    const provides = isForeign ? [] : [...virtual, `${name}:${native}`]
    if (state === undefined) packages.delete(name)
    else packages.set(name, { versions: [get('Version')], provides, ...relationsOf(get), state })
  }
  return packages
}

/** Reads the names in fields such as `Depends: a (>= 1) | b, c:any`. */
function relationsOf(get: (field: string) => string): Pick<InstalledPackage, 'depends' | 'recommends'> {
  const namesIn = (field: string) => get(field).match(/(?<=^|[,|] )[^\s,:]+/g) ?? []
  return { depends: [...namesIn('Pre-Depends'), ...namesIn('Depends')], recommends: namesIn('Recommends') }
}
