import { findDistribution, findLayout } from '../distributions/distributions.ts'
import type { PackageResource, RepositoryResource, Resource, SigningKey } from '../resources/resource.ts'
import { parseBoolean } from '../sections/option-values.ts'
import {
  type ConfigEntry,
  type ConfigMap,
  type ConfigNode,
  childOf,
  listNode,
  mapNode,
  plainNode,
  scalarsIn,
} from '../userdata/config-node.ts'
import type { ProblemList } from '../userdata/diagnostics/problem.ts'
import { APT_KEYS, APT_SOURCE_KEYS } from './keys.ts'
import type { Planning } from './planning.ts'
import {
  attempt,
  checkedAt,
  filterKeys,
  flagAt,
  isOneLine,
  mapOf,
  oneOrMany,
  originOf,
  reject,
  shown,
  textAt,
  textOf,
  withUnderscores,
} from './read-values.ts'

/** A name, which may have a pattern, an architecture or a release, or a group for dnf. */
const PACKAGE = /^(?:[A-Za-z0-9][\w+.:*/~-]{0,127}|@[\w ^-]{1,127})$/
/** URLs, package files, and names with the suffix that makes apt remove a package. */
const NOT_A_NAME = /:\/\/|(?:-|\.deb|\.rpm)$/
const VERSION = /^[A-Za-z0-9][\w+.:~^*-]{0,127}$/
const REPOSITORY = /^[A-Za-z0-9][\w.-]{0,63}$/
/** The one-line format of sources.list(5): options, URL, suite and components. */
const APT_LINE = /^deb +(?:\[([^\]]*)\] +)?(https?:\/\/\S+|file:\/\S+) +([^\s#]+)((?: +[\w./+-]+)*) *(?:#.*)?$/
const DEFAULT_KEYSERVER = 'keyserver.ubuntu.com'
const PACKAGE_MODULE = 'package_update_upgrade_install'

/** Plans `apt`, `yum_repos` and `packages`. Settings for the other package manager are only checked. */
export function planSoftware(planning: Planning): readonly Resource[] {
  return [...planApt(planning), ...planYum(planning), ...planPackages(planning)]
}

function planPackages({ root, facts, problems, passed }: Planning): readonly PackageResource[] {
  const packages: PackageResource[] = []
  const others: ConfigNode[] = []
  const add = (item: ConfigNode) => {
    const found = readPackage(item)
    if (found === undefined) others.push(item)
    else packages.push(found)
  }
  for (const item of oneOrMany(childOf(root, 'packages'))) {
    attempt(problems, 'the entry', () => {
      if (item.kind !== 'map') return add(item)
      const managers = mapOf(item, 'An entry', ['apt', 'snap'], problems)
      const forApt = findLayout(facts.os)?.packageManager === 'dnf' ? [] : oneOrMany(childOf(managers, 'apt'))
      for (const one of forApt) attempt(problems, 'the entry', () => add(one))
      if (managers.entries.has('snap')) others.push(filterKeys(managers, (key) => key === 'snap'))
    })
  }
  if (others[0] !== undefined)
    passed.push({ module: PACKAGE_MODULE, key: 'packages', node: listNode(others, others[0].span) })
  for (const key of ['package_update', 'apt_update']) {
    const node = childOf(root, key)
    if (node === undefined || attempt(problems, 'it', () => flagAt(root, key)) !== true || packages.length > 0) continue
    passed.push({ module: PACKAGE_MODULE, key: 'package_update', node: plainNode('true', node.span) })
  }
  return packages
}

/** Returns undefined for what does not come from a repository by name, such as a URL or a file. */
function readPackage(item: ConfigNode): PackageResource | undefined {
  const fields =
    item.kind === 'list'
      ? oneOrMany(item).map((one) => textOf(one, 'A package'))
      : textOf(item, 'A package').trim().split('=')
  const [name = '', version] = fields
  if (fields.length > 2 || fields.some((field) => !/^[\w@/*][!-~]*$|^@[\w ^-]+$/.test(field))) {
    reject(item, 'This is not a valid package', 'Write one package per entry: NAME, or [NAME, VERSION].')
  }
  if (!PACKAGE.test(name) || NOT_A_NAME.test(name) || (version !== undefined && !VERSION.test(version)))
    return undefined
  return { kind: 'package', name, ...(version === undefined ? {} : { version }), origin: originOf(item) }
}

/** Reads the repositories in a mapping by name. Those for which `read` returns undefined are left to cloud-init. */
function readRepositories(
  node: ConfigNode | undefined,
  problems: ProblemList,
  read: (name: string, node: ConfigNode) => RepositoryResource | undefined,
): { readonly own: readonly RepositoryResource[]; readonly others: ConfigMap | undefined } {
  const all = node && attempt(problems, 'it', () => mapOf(node, 'A set of repositories', undefined, problems))
  const own: RepositoryResource[] = []
  const entries = new Map<string, ConfigEntry>()
  for (const [name, entry] of all?.entries ?? []) {
    attempt(problems, 'the repository', () => {
      const found = read(name, entry.node)
      if (found === undefined) entries.set(name, entry)
      else own.push(found)
    })
  }
  const [first] = entries.values()
  return { own, others: first && { kind: 'map', entries, span: first.keySpan } }
}

/** Reports a key for another package manager. cloud-init ignores it too, so that one text can serve both families. */
function isForThisMachine(key: string, manager: string, { root, facts, problems }: Planning): boolean {
  const span = root.entries.get(key)?.keySpan
  const own = findLayout(facts.os)?.packageManager ?? manager
  if (span !== undefined && own !== manager)
    problems.add('key-without-effect', span, `"${key}" has no effect on machines that use ${own}`)
  return own === manager
}

function planApt(planning: Planning): readonly RepositoryResource[] {
  const { root, problems, passed } = planning
  const node = childOf(root, 'apt')
  const apt = node && attempt(problems, 'it', () => mapOf(node, '"apt"', APT_KEYS, problems))
  if (apt === undefined) return []
  const { own, others } = readRepositories(childOf(apt, 'sources'), problems, (name, source) =>
    readAptSource(name, mapOf(source, 'A source', APT_SOURCE_KEYS, problems), planning),
  )
  if (!isForThisMachine('apt', 'apt', planning)) return []
  const settings = [...apt.entries].filter(([key]) => key !== 'sources' && APT_KEYS.includes(key))
  const cause = others?.span ?? settings.find(([key]) => key !== 'preserve_sources_list')?.[1].keySpan
  if (cause !== undefined) {
    const rest = mapNode([...settings.map(([key, entry]) => [key, entry.node] as const), ['sources', others]], cause)
    passed.push({ module: 'apt_configure', key: 'apt', node: rest })
  }
  return own
}

/** Returns undefined for a PPA, a key without a source, several lines, and variables that only cloud-init knows. */
function readAptSource(
  id: string,
  entry: ConfigMap,
  { root, facts, problems }: Planning,
): RepositoryResource | undefined {
  const name = (textAt(entry, 'filename') ?? id).replace(/\.list$/, '')
  const ownKey = readAptKey(entry)
  const written = textAt(entry, 'source')?.trim() ?? ''
  const at = childOf(entry, 'source') ?? entry
  if (written === '' && ownKey === undefined) reject(entry, 'A source needs a "source" line or a key')
  if (!/^(?:$|deb(?:-src)?\s|[\w-]+:\w|#)/.test(written)) {
    reject(at, 'This is not a valid apt source', 'Write "deb [signed-by=$KEY_FILE] URL SUITE COMPONENT".')
  }
  if (written.includes('KEY_FILE') && ownKey === undefined)
    reject(at, 'The source uses $KEY_FILE but has no key', 'Add "key" or "keyid".')
  if (/\b(?:trusted|allow-insecure)=yes\b/.test(written)) warnUnsigned(id, at, problems)
  const line = parseAptLine(written, findDistribution(facts.os)?.codename)
  if (line === undefined || !REPOSITORY.test(name)) return undefined
  const { url, suite, components } = line
  const { 'signed-by': signedBy = '', trusted, ...options } = line.options
  if (ownKey !== undefined && isKeyShared(name, entry, root)) return undefined
  const signed: SigningKey = ownKey ?? { form: 'installed', ...(signedBy.startsWith('/') && { path: signedBy }) }
  const key: SigningKey = trusted === 'yes' ? { form: 'unsigned' } : signed
  const source = {
    type: 'apt',
    url,
    suite,
    components: components.split(' ').filter((one) => one !== ''),
    key,
  } as const
  if (source.components.length === 0 && !suite.endsWith('/'))
    reject(at, 'The source has no component', 'Add one after the suite, for example "main".')
  return {
    kind: 'repository',
    name,
    source: Object.keys(options).length === 0 ? source : { ...source, options },
    origin: originOf(entry),
  }
}

/**
 * Whether another source relies on this one's key being in the file where only cloud-init puts it. Such a source
 * names that file, or is on the same server and gets no `signed-by`.
 */
function isKeyShared(name: string, entry: ConfigMap, root: ConfigMap): boolean {
  const lineOf = (node: ConfigNode) => scalarsIn(childOf(node, 'source'))[0]?.scalar.text ?? ''
  const serverOf = (node: ConfigNode) => /:\/\/([^\s/]+)/.exec(lineOf(node))?.[1]
  const sources = childOf(childOf(root, 'apt'), 'sources')
  if (sources?.kind !== 'map') return false
  const isTrustedByAll = !lineOf(entry).includes('KEY_FILE')
  return [...sources.entries.values()].some(({ node }) => {
    if (node === entry) return false
    const line = lineOf(node)
    if (/signed-by=|trusted=yes/.test(line)) return line.includes(`.gpg.d/${name}.gpg`)
    const hasKey = (childOf(node, 'key') ?? childOf(node, 'keyid')) !== undefined
    return isTrustedByAll && serverOf(node) === serverOf(entry) && (!hasKey || line.includes('deb-src'))
  })
}

function readAptKey(entry: ConfigMap): SigningKey | undefined {
  const isArmored = (text: string) => text.includes('-----BEGIN PGP PUBLIC KEY BLOCK-----')
  const isKeyId = (text: string) => /^(?:0x)?[\dA-Fa-f]{8,64}$/.test(text.replaceAll(' ', ''))
  const armored = checkedAt(entry, 'key', isArmored, 'an ASCII-armored PGP public key')
  if (armored !== undefined) return { form: 'inline', armored }
  const keyId = checkedAt(entry, 'keyid', isKeyId, 'the fingerprint of a key')?.replace(/^0x| /g, '').toUpperCase()
  const keyserver = checkedAt(entry, 'keyserver', (text) => /^\w[\w.:/?&=%+~-]*$/.test(text), 'a host name or URL')
  return keyId === undefined ? undefined : { form: 'keyserver', keyserver: keyserver ?? DEFAULT_KEYSERVER, keyId }
}

function parseAptLine(written: string, codename: string | undefined) {
  const line = written
    .replace(/\$RELEASE\b|\$\{RELEASE\}/g, (variable) => codename ?? variable)
    .replace(/\$\{KEY_FILE\}/, () => '$KEY_FILE')
  if (!isOneLine(line) || line.length > 2048 || /\$(?!KEY_FILE|\(ARCH\))/.test(line)) return undefined
  const [, inBrackets = '', url, suite, components = ''] = APT_LINE.exec(line) ?? []
  const pairs = inBrackets.split(' ').flatMap((one) => (one === '' ? [] : [one.split('=')]))
  const options: Record<string, string> = Object.fromEntries(pairs)
  const isUnderstood =
    pairs.every((pair) => pair.length === 2 && /^(?!allow-)[a-z-]+$/.test(pair[0] ?? '')) &&
    /^(?:$|\$KEY_FILE$|\/[^,]+$)/.test(options['signed-by'] ?? '')
  return url === undefined || suite === undefined || !isUnderstood ? undefined : { url, suite, components, options }
}

function planYum(planning: Planning): readonly RepositoryResource[] {
  const { root, problems, passed } = planning
  const { own, others } = readRepositories(childOf(root, 'yum_repos'), problems, (id, node) =>
    readYumRepository(
      id.replaceAll(' ', '-'),
      mapOf(withUnderscores(node), 'A repository', undefined, problems),
      problems,
    ),
  )
  if (!isForThisMachine('yum_repos', 'dnf', planning)) return []
  if (others !== undefined) passed.push({ module: 'yum_add_repo', key: 'yum_repos', node: others })
  return own
}

/** Returns undefined for a repository with several addresses or keys, or one that is disabled. */
function readYumRepository(name: string, entry: ConfigMap, problems: ProblemList): RepositoryResource | undefined {
  if (!REPOSITORY.test(name))
    reject(entry, 'This is not a valid repository name', 'Use letters, digits, ".", "_" and "-".')
  const values = Array.from(entry.entries, ([key, { keySpan, node }]) => {
    if (!/^\w+$/.test(key)) reject({ span: keySpan }, 'This is not a valid option of a repository')
    const texts = oneOrMany(node).map((one) =>
      one.kind === 'scalar' && typeof one.value === 'boolean' ? `${Number(one.value)}` : textOf(one, `"${shown(key)}"`),
    )
    return [key.toLowerCase(), texts.join(' ').replace(/\s+/g, ' ').trim()] as const
  })
  const { baseurl, gpgkey, gpgcheck, enabled, ...options }: Record<string, string> = Object.fromEntries(
    values.filter(([, value]) => value !== ''),
  )
  if ((baseurl ?? options['metalink'] ?? options['mirrorlist']) === undefined)
    reject(entry, 'A repository needs "baseurl", "metalink" or "mirrorlist"')
  const isUnsigned = parseBoolean(gpgcheck ?? '') === false
  if (isUnsigned) warnUnsigned(name, childOf(entry, 'gpgcheck') ?? entry, problems)
  if (parseBoolean(enabled ?? '') === false || baseurl?.includes(' ') === true || /[ ,$]/.test(gpgkey ?? ''))
    return undefined
  const key: SigningKey = isUnsigned
    ? { form: 'unsigned' }
    : gpgkey === undefined
      ? { form: 'installed' }
      : gpgkey.startsWith('file://')
        ? { form: 'installed', path: gpgkey.slice('file://'.length) }
        : { form: 'url', url: gpgkey, fingerprints: [] }
  const source = { type: 'dnf', ...(baseurl === undefined ? {} : { url: baseurl }), options, key } as const
  return { kind: 'repository', name, source, origin: originOf(entry) }
}

function warnUnsigned(name: string, { span }: ConfigNode, problems: ProblemList): void {
  const message = `The repository "${shown(name)}" is not verified, so anyone who can alter its traffic can run code as root`
  problems.add('unusual-value', span, message, 'Add its signing key, and remove this setting.')
}
