import { join } from 'node:path'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import {
  type ConfigOf,
  decodeConfigText,
  type Fields,
  flag,
  integer,
  oneOf,
  readConfigText,
  text,
} from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { decodeMesh, MESH_KEY_FILE, type MeshConfig, multiaddrs } from './clusters/mesh/config.ts'
import { decodeNotifications, NOTIFICATION_FIELDS, type NotificationConfig } from './notifications/config.ts'
import { type ProviderConfig, providerFields, providersIn } from './providers/config.ts'
import type { ListenAddress } from './service.ts'
import type { StoreLocation } from './store/store.ts'

const DEFAULT_LISTEN = '127.0.0.1:8080'
/** Uses libp2p's conventional port. */
const DEFAULT_MESH_LISTEN = '/ip4/0.0.0.0/tcp/4001'
/** Default data folder when running as root. Other users get `LOCAL_DATA` in the working directory. */
const SYSTEM_DATA = '/var/lib/muster-coordinator'
const LOCAL_DATA = 'muster-data'
/** File name of the self-signed certificate and its key in the data folder. */
const TLS_FILE = 'tls.pem'

const FIELDS = {
  listen: { decode: text, default: '' },
  'tls-listen': { decode: text, default: '' },
  data: { decode: text, default: '' },
  'public-url': { decode: httpUrl, default: '' },
  'web-root': { decode: text, default: '' },
  'dist-dir': { decode: text, default: '' },
  'appliance-dir': { decode: text, default: '' },
  'release-keys': { decode: text, default: '' },
  registration: { decode: oneOf('open', 'closed'), default: 'closed' },
  'setup-link': { decode: flag, default: true },
  'metrics-listen': { decode: text, default: 'off' },
  'provider-token-days': { decode: integer(1, 3650), default: 30 },
  market: { decode: oneOf('public', 'accounts'), default: 'accounts' },
  'account-quota-mb': { decode: integer(1, 1_000_000), default: 100 },
  'trusted-proxies': { decode: text, default: '' },
  'log-level': { decode: oneOf('debug', 'info', 'warn', 'error', 'silent'), default: 'info' },
  'log-format': { decode: oneOf('json', 'human'), default: 'json' },
  'stop-timeout-seconds': { decode: integer(1, 600), default: 10 },
  'process-metrics': { decode: flag, default: true },
  mesh: { decode: flag, default: true },
  'mesh-listen': { decode: multiaddrs, default: [DEFAULT_MESH_LISTEN] },
  'mesh-announce': { decode: multiaddrs, default: [] },
  'mesh-relay': { decode: flag, default: true },
  'mesh-multicast': { decode: flag, default: false },
  'mesh-key-file': { decode: text, default: '' },
  ...NOTIFICATION_FIELDS,
} as const satisfies Fields

/** The coordinator's resolved configuration. */
export interface CoordinatorConfig {
  readonly listen: ListenAddress
  /** The additional HTTPS port with a self-signed certificate, if any. */
  readonly tls: TlsConfig | undefined
  readonly store: StoreLocation
  readonly publicUrl: string | undefined
  readonly webRoot: string
  /** Installation root, which contains the built-in contexts and definitions. */
  readonly readyTexts: string
  /** Undefined when no agents are served. */
  readonly releases: ReleaseConfig | undefined
  /** The folder with the VM images to hand out, if any. */
  readonly applianceFolder: string | undefined
  readonly isRegistrationOpen: boolean
  /** Whether the market can be read without signing in. */
  readonly isMarketPublic: boolean
  /** Whether a start without an operator prints a link that creates one. */
  readonly hasSetupLink: boolean
  /** Where `/metrics` is served; undefined if it is off. */
  readonly metricsListen: ListenAddress | undefined
  /** Identity providers, in the order of the file. */
  readonly providers: readonly ProviderConfig[]
  /** How long after the last sign-in the API tokens of a passwordless account keep working. */
  readonly providerTokenMs: number
  /** Storage quota per account. */
  readonly accountQuotaBytes: number
  readonly trustedProxies: readonly string[]
  readonly log: { readonly level: 'debug' | 'info' | 'warn' | 'error' | 'silent'; readonly format: 'json' | 'human' }
  readonly stopTimeoutMs: number
  readonly hasProcessMetrics: boolean
  /** Undefined if the mesh is off. */
  readonly mesh: MeshConfig | undefined
  /** Where the mesh key is, even if the mesh is off. It also encrypts webhooks. */
  readonly keyFile: string | undefined
  readonly notifications: NotificationConfig
}

/** Where to listen with HTTPS. */
export interface TlsConfig {
  readonly listen: ListenAddress
  /** Path of the key and certificate, which are generated on first use. */
  readonly file: string
}

/** The location of the agent releases. */
export interface ReleaseConfig {
  readonly folder: string
  /** File of trusted release keys; undefined trusts whichever keys signed the folder's contents. */
  readonly keysFile: string | undefined
}

/** Command-line options, which override the configuration file. */
export interface CommandOptions {
  readonly listen?: string
  readonly data?: string
  readonly publicUrl?: string
  readonly distDir?: string
  /** `HOST:PORT`, or `off`. */
  readonly metricsListen?: string
  readonly registration?: 'open' | 'closed'
  /** Multiaddr, or `off`. */
  readonly meshListen?: string
  readonly config?: string
}

/** The environment in which the process was started. */
export interface ProcessFacts {
  readonly databaseUrl: string | undefined
  /** MUSTER_MESH_KEY_FILE */
  readonly meshKeyFile: string | undefined
  readonly isRoot: boolean
  readonly folder: string
  /** Default folder of the built web UI. */
  readonly builtPages: string
  /** Installation root, which contains the built-in contexts and definitions. */
  readonly readyTexts: string
}

/**
 * Resolves the configuration. Precedence: command line, file, defaults.
 *
 * @throws {ConfigError} missing, invalid, unreadable
 */
export async function readConfig(options: CommandOptions, facts: ProcessFacts): Promise<CoordinatorConfig> {
  const path = options.config ?? 'defaults'
  const content = options.config === undefined ? '' : await readConfigText(options.config)
  const file = decodeConfigText(content, path, { ...FIELDS, ...providerFields(content, path) })
  const publicUrl = options.publicUrl ?? file['public-url']
  const problem = publicUrl === '' ? undefined : httpUrl(publicUrl)
  if (problem !== undefined && 'problem' in problem) throw invalid(`--public-url ${problem.problem}`)
  const store = locateStore(options.data ?? file.data, facts)
  return {
    listen: decodeListen(options.listen ?? (file.listen || DEFAULT_LISTEN)),
    tls: tlsOf(file['tls-listen'], store, publicUrl),
    store,
    publicUrl: publicUrl === '' ? undefined : publicUrl,
    webRoot: file['web-root'] || facts.builtPages,
    readyTexts: facts.readyTexts,
    releases: releasesOf(options.distDir ?? file['dist-dir'], file['release-keys']),
    applianceFolder: file['appliance-dir'] || undefined,
    isRegistrationOpen: (options.registration ?? file.registration) === 'open',
    isMarketPublic: file.market === 'public',
    hasSetupLink: file['setup-link'],
    metricsListen: metricsListenOf(options.metricsListen ?? file['metrics-listen']),
    providers: providersIn(content, file),
    providerTokenMs: file['provider-token-days'] * DAY_MS,
    accountQuotaBytes: file['account-quota-mb'] * 1_000_000,
    trustedProxies: file['trusted-proxies'].split(/[\s,]+/).filter((entry) => entry !== ''),
    log: { level: file['log-level'], format: file['log-format'] },
    stopTimeoutMs: file['stop-timeout-seconds'] * 1000,
    hasProcessMetrics: file['process-metrics'],
    mesh: meshOf(file, store, options, facts),
    keyFile:
      file['mesh-key-file'] ||
      facts.meshKeyFile ||
      (store.kind === 'sqlite' ? join(store.folder, MESH_KEY_FILE) : undefined),
    notifications: decodeNotifications(file),
  }
}

function metricsListenOf(value: string): ListenAddress | undefined {
  return value === 'off' ? undefined : decodeListen(value, 'metrics-listen')
}

function tlsOf(listen: string, store: StoreLocation, publicUrl: string): TlsConfig | undefined {
  if (listen === '') return undefined
  if (store.kind !== 'sqlite')
    throw invalid('"tls-listen" requires a data folder; with PostgreSQL, use a reverse proxy')
  if (!publicUrl.startsWith('https:')) throw invalid('"tls-listen" requires a "public-url" that starts with https://')
  return { listen: decodeListen(listen, 'tls-listen'), file: join(store.folder, TLS_FILE) }
}

function releasesOf(folder: string, keysFile: string): ReleaseConfig | undefined {
  if (folder === '' && keysFile !== '') throw invalid('"release-keys" requires "dist-dir"')
  return folder === '' ? undefined : { folder, keysFile: keysFile || undefined }
}

function meshOf(
  file: ConfigOf<typeof FIELDS>,
  store: StoreLocation,
  { meshListen }: CommandOptions,
  facts: ProcessFacts,
): MeshConfig | undefined {
  return decodeMesh({
    isOn: file.mesh,
    listen: file['mesh-listen'],
    commandListen: meshListen,
    announce: file['mesh-announce'],
    isRelay: file['mesh-relay'],
    isMulticastEnabled: file['mesh-multicast'],
    keyFile: file['mesh-key-file'] || facts.meshKeyFile || undefined,
    dataFolder: store.kind === 'sqlite' ? store.folder : undefined,
  })
}

function locateStore(data: string, facts: ProcessFacts): StoreLocation {
  if (facts.databaseUrl !== undefined && facts.databaseUrl !== '') return { kind: 'postgres', url: facts.databaseUrl }
  const folder = data || (facts.isRoot ? SYSTEM_DATA : join(facts.folder, LOCAL_DATA))
  return { kind: 'sqlite', folder }
}

/** `HOST:PORT`, `[IPV6]:PORT` or `:PORT` for all addresses. */
function decodeListen(value: string, key = 'listen'): ListenAddress {
  const match = /^(?:\[([0-9a-f:.]+)\]|([^:[\]]*)):(\d{1,5})$/i.exec(value)
  const port = Number(match?.[3])
  if (match === null || port > 65_535) throw invalid(`"${key}" must be HOST:PORT, not "${value}"`)
  return { host: match[1] ?? (match[2] || '::'), port }
}

function httpUrl(value: string): { readonly value: string } | { readonly problem: string } {
  if (!URL.canParse(value) || !/^https?:$/.test(new URL(value).protocol)) {
    return { problem: 'must be an http or https URL' }
  }
  const { pathname, search } = new URL(value)
  return pathname === '/' && search === '' ? { value } : { problem: 'must be an origin, without a path' }
}

function invalid(message: string): ConfigError {
  return new ConfigError('invalid', message, { hint: 'See docs/reference/coordinator.md.' })
}
