import { findLayout } from '../distributions/distributions.ts'
import { isIpAddress } from '../join/multiaddr.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Resource } from '../resources/resource.ts'
import { optionFinder, parseInteger, splitEntries } from '../sections/option-values.ts'
import type { PluginSchema } from '../sections/schema.ts'
import { createProblemList } from '../userdata/diagnostics/problem.ts'
import { readCacheFolder } from './cache-folder.ts'
import { isHostName } from './names.ts'
import { defineContextPlugin } from './plugin.ts'
import { planSelinuxLabel } from './selinux-label.ts'
import { checkSoftware, withSoftware } from './software.ts'

const DEFAULT_CACHE_DIR = '/var/spool/squid'
/** Default disk cache size in MB. */
const DEFAULT_CACHE_SIZE = 50_000
const MAX_CACHE_SIZE = 100_000_000

/** Default clients: this machine, and private and link-local networks. */
const PRIVATE_NETWORKS = [
  ...['127.0.0.0/8', '10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10'],
  ...['::1', 'fc00::/7', 'fe80::/10'],
]
/** Default backend ports: those on which CernVM-FS and Frontier servers listen. */
const DEFAULT_PORTS = ['80', '8000', '8080']

const CONFIG = '/etc/squid/squid.conf'
const OWN_CONFIG = '/etc/squid/cernvm.conf'
const ORIGIN = { plugin: 'squid' }
/** The `http_port` of the packages' configuration. */
const PORT = 3128
/** Timeout for creating the cache directories, which is slow for a large cache. */
const INITIALIZE_TIMEOUT_SECONDS = 300
/**
 * Script that creates the cache directories. Squid must be stopped for this; it runs after installation, and is killed
 * because a graceful stop takes 30 seconds.
 */
const INITIALIZE = `if [ -d /run/systemd/system ]; then
  systemctl kill --signal=KILL squid.service
  systemctl stop squid.service
fi
exec /usr/sbin/squid -z -N`

const schema: PluginSchema = {
  description: 'Installs Squid, and sets up the machine as a caching HTTP proxy for CernVM-FS on port 3128.',
  keys: [
    {
      key: 'backends',
      type: 'list',
      description:
        'The only servers that clients may reach through the proxy, with GET and HEAD requests: host names, domains with a leading dot, addresses or networks. If none are listed, only the rules in squid.conf apply.',
      example: 'cvmfs-stratum-one.cern.ch,cernvmfs.gridpp.rl.ac.uk',
    },
    {
      key: 'ports',
      type: 'list',
      default: DEFAULT_PORTS.join(','),
      description: 'Ports that clients may reach on the backends.',
      example: '80,8000-8080',
    },
    {
      key: 'clients',
      type: 'list',
      description:
        "Addresses, networks, ranges (`FIRST-LAST`) or `all`, that may use the proxy to reach the backends. Defaults to all private networks and the cluster's own; set it if your machines have public addresses.",
      example: '10.0.0.0/8,192.0.2.0/24',
    },
    {
      key: 'cache_dir',
      type: 'text',
      default: DEFAULT_CACHE_DIR,
      description: 'Cache directory. It is created and given to Squid.',
      example: '/var/spool/squid',
    },
    {
      key: 'cache_dir_size',
      type: 'integer',
      minimum: 1,
      maximum: MAX_CACHE_SIZE,
      default: `${DEFAULT_CACHE_SIZE}`,
      description: 'Disk cache size in MB. It is lowered if it does not fit the free disk space.',
      example: '20000',
    },
  ],
}

interface SquidSettings {
  readonly backends: readonly string[]
  readonly ports: readonly string[]
  /** Undefined for the default. */
  readonly clients: readonly string[] | undefined
  readonly cacheDir: string
  readonly cacheSize: number
}

/** The `[squid]` plugin. Without a section, it applies its defaults. */
export const squidPlugin = defineContextPlugin<SquidSettings>({
  name: 'squid',
  section: 'squid',
  title: 'Squid proxy',
  schema,
  decode(section) {
    const find = optionFinder(section, schema)
    const problems = createProblemList()
    const backends = splitEntries(find('backends'), 'list')
    for (const { text, span } of backends) {
      if (!isNetwork(text) && !isDomain(text))
        problems.add(
          'invalid-value',
          span,
          'This is not a valid host name',
          'Write HOST or .DOMAIN, without http:// or a port.',
        )
    }
    const ports = splitEntries(find('ports'), 'list')
    for (const { text, span } of ports) {
      if (!isPortRange(text))
        problems.add('invalid-value', span, 'This is not a port or a range of ports', 'For example: 80,8000-8080')
    }
    const clients = splitEntries(find('clients'), 'list')
    for (const { text, span } of clients) {
      if (!isNetwork(text) && text !== 'all')
        problems.add('invalid-value', span, 'This is not an IP address or a network', 'For example: 192.0.2.0/24')
    }
    const settings: SquidSettings = {
      backends: [...new Set(backends.map(({ text }) => text.toLowerCase()))],
      ports: ports.length === 0 ? DEFAULT_PORTS : ports.map(({ text }) => text),
      clients: clients.length === 0 ? undefined : clients.map(({ text }) => text),
      cacheDir: readCacheFolder(find('cache_dir'), problems) ?? DEFAULT_CACHE_DIR,
      cacheSize: parseInteger(find('cache_dir_size')?.value ?? '') ?? DEFAULT_CACHE_SIZE,
    }
    const diagnostics = problems.all()
    return { settings: diagnostics.length > 0 ? undefined : settings, diagnostics }
  },
  check: ({ facts, span }) => checkSoftware('squid', facts, span),
  plan: ({ settings, facts }) => withSoftware('squid', facts, ORIGIN, planSquid(settings, facts)),
})

function planSquid(settings: SquidSettings, facts: InstanceFacts): readonly Resource[] {
  const origin = ORIGIN
  const content = new TextEncoder().encode(squidConfig(settings, facts))
  const cacheSize = { folder: settings.cacheDir, prefix: `cache_dir ufs ${settings.cacheDir} ` }
  return [
    { kind: 'file', path: OWN_CONFIG, content, cacheSize, mode: 0o644, owner: {}, origin },
    {
      kind: 'edit',
      path: CONFIG,
      edits: [{ edit: 'first-line', line: `include ${OWN_CONFIG}` }],
      // Do not create the file: a stub would stop a later installation from adding its own.
      whenMissing: 'warn',
      mode: 0o644,
      origin,
    },
    ...planCacheFolder(settings.cacheDir, facts),
    {
      kind: 'command',
      name: 'squid-cache',
      argv: ['/bin/sh', '-c', INITIALIZE],
      completion: { creates: `${settings.cacheDir}/00` },
      timeoutSeconds: INITIALIZE_TIMEOUT_SECONDS,
      onFailure: 'continue',
      origin,
    },
    { kind: 'port', port: PORT, origin },
    { kind: 'service', unit: 'squid', restartOn: [OWN_CONFIG, CONFIG], origin },
  ]
}

/** Squid creates the subfolders of its cache after it has dropped its privileges. */
function planCacheFolder(path: string, facts: InstanceFacts): readonly Resource[] {
  const account = findLayout(facts.os)?.squidAccount
  if (path === DEFAULT_CACHE_DIR || account === undefined) return []
  const owner = { user: account, group: account, isOfProgram: true }
  return [
    { kind: 'directory', path, mode: 0o750, owner, origin: ORIGIN },
    ...planSelinuxLabel({ name: 'squid', path, original: DEFAULT_CACHE_DIR }, facts, ORIGIN),
  ]
}

/** Whether a text is a host name, or a domain with a leading dot. Squid allows underscores. */
function isDomain(text: string): boolean {
  return isHostName(text.replace(/^\./, '').replaceAll('_', 'a')) && !/^[\d.-]+$/.test(text)
}

/** Removes names that a listed domain covers. Squid does not start if it finds the domain after such a name. */
function withoutCovered(names: readonly string[]): readonly string[] {
  const domains = names.filter((name) => name.startsWith('.'))
  return names.filter((name) => !domains.some((domain) => domain !== name && `.${name}`.endsWith(domain)))
}

function isPortRange(text: string): boolean {
  const [, first, last = first] = /^([1-9]\d*)(?:-([1-9]\d*))?$/.exec(text) ?? []
  return Number(first) <= Number(last) && Number(last) <= 65_535
}

/** Whether a text is an address or a range of them, with an optional prefix length or netmask. */
function isNetwork(text: string): boolean {
  const [, first = '', last = first, mask = '0'] = /^([^/-]+)(?:-([^/-]+))?(?:\/([\d.]{1,15}))?$/.exec(text) ?? []
  const isV6 = first.includes(':')
  const isMask = mask.includes('.') ? !isV6 && isIpAddress(mask) : Number(mask) <= (isV6 ? 128 : 32)
  return isIpAddress(first) && isIpAddress(last) && last.includes(':') === isV6 && isMask
}

/** Lets clients reach these servers. */
function allowed(name: string, type: string, hosts: readonly string[]): readonly string[] {
  return hosts.length === 0 ? [] : [...hosts.map((host) => `acl ${name} ${type} ${host}`), `http_access allow ${name}`]
}

/** A cluster's members connect from its overlay, whose default range is not a private one. */
function defaultClients({ cluster }: InstanceFacts): readonly string[] {
  return cluster?.network === undefined ? PRIVATE_NETWORKS : [...PRIVATE_NETWORKS, cluster.network.range]
}

/** These rules come first and decide every request, so the package's more generous rules never apply. */
function accessRules({ backends, ports, ...settings }: SquidSettings, facts: InstanceFacts): readonly string[] {
  if (backends.length === 0) return []
  const clients = settings.clients ?? defaultClients(facts)
  const required = {
    backend_client: `src ${clients.join(' ')}`,
    backend_port: `port ${ports.join(' ')}`,
    backend_method: 'method GET HEAD',
  }
  return [
    ...Object.entries(required).flatMap(([name, rule]) => [`acl ${name} ${rule}`, `http_access deny !${name}`]),
    ...allowed('backend', 'dst', backends.filter(isNetwork)),
    // Match by name: with `dst`, squid resolves the hosts at startup and exits if DNS fails. Without `-n`, any address
    // whose reverse DNS record claims the name would match.
    ...allowed('backend_name', 'dstdomain -n', withoutCovered(backends.filter((host) => !isNetwork(host)))),
    'http_access deny all',
  ]
}

function squidConfig(settings: SquidSettings, facts: InstanceFacts): string {
  const { cacheDir, cacheSize } = settings
  const lines = [
    'max_filedesc 8192',
    'maximum_object_size 1024 MB',
    'cache_mem 128 MB',
    'maximum_object_size_in_memory 128 KB',
    // Workers start together, and request the same objects at the same time.
    'collapsed_forwarding on',
    // By default, Squid does not store what expires within a minute, such as a repository's manifest.
    'minimum_expiry_time 0 seconds',
    // How long a restart waits for clients, which have no cache in the meantime.
    'shutdown_lifetime 3 seconds',
    `cache_dir ufs ${cacheDir} ${cacheSize} 16 256`,
    ...accessRules(settings, facts),
  ]
  return `${lines.join('\n')}\n`
}
