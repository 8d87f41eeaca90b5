import { isAbsolute, join, resolve } from 'node:path'
import { readMultiaddr } from '@muster/contexts/join/multiaddr.ts'
import {
  decodeConfigText,
  type Field,
  type FieldDecoder,
  flag,
  integer,
  oneOf,
  readConfigText,
  sectionFields,
  sectionValues,
  text,
  valueIn,
} from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import type { Driver } from '../drivers/driver.ts'
import { DRIVERS } from '../drivers/drivers.ts'
import { currency, type FlavorPrices, flavorPrices } from '../drivers/setting-decoders.ts'
import type { PriceTable } from '../exchange/offer-watch.ts'
import { type CloudLimits, DEFAULT_LIMITS } from '../places/limits.ts'
import { DEFAULT_SILENCE_LIMIT_MS } from '../places/silence.ts'
import {
  ALLOWANCE_FIELDS,
  type AllowedAccount,
  accounts,
  allowedAccounts,
  toAllowance,
  userFields,
} from './user-settings.ts'

/** How the agent of a cloud runs. */
export interface AgentSettings {
  readonly stateFolder: string
  /** Undefined before the owner has chosen one. */
  readonly driver: ChosenDriver | undefined
  /** Id or name of the image for services that name none. */
  readonly defaultImage: string | undefined
  /** For machines of all accounts together. */
  readonly limits: Omit<CloudLimits, 'userOf' | 'holdOf'>
  /** Accounts that may use the cloud beside the one that it belongs to. */
  readonly users: readonly AllowedAccount[]
  /** Whether its owner may let others use it from pages and command line, too. */
  readonly hasRemoteUsers: boolean
  readonly prices: PriceTable
  /** Between two lists of all machines of the cloud. */
  readonly listEveryMs: number
  /** Another machine takes the place of one that is silent for so long. */
  readonly silenceLimitMs: number
  /** Multiaddrs where machines and other members connect. */
  readonly listen: readonly string[]
  /** Multiaddrs to name in place of those found, for an agent behind a port forwarding. */
  readonly announce: readonly string[]
  /** Whether it passes on traffic between members that do not reach each other. */
  readonly isRelay: boolean
  readonly log: { readonly level: 'debug' | 'info' | 'warn' | 'error'; readonly format: 'json' | 'human' }
}

/** A driver with the settings in its section. */
export interface ChosenDriver extends Driver {
  readonly name: string
  readonly settings: Readonly<Record<string, unknown>>
}

/** Options of the command line, which win over the file. */
export interface AgentFlags {
  readonly config?: string
  readonly state?: string
}

/** The file that is read when no other is named; it may be missing. */
export const DEFAULT_CONFIG_PATH = '/etc/muster/cloud-agent.conf'
const DEFAULT_STATE_FOLDER = '/var/lib/muster-cloud-agent'
const DEFAULT_LISTEN = '/ip4/0.0.0.0/tcp/4002'
/** More do not fit into the user-data of machines. */
const MAX_ADDRESSES = 8

const absolutePath: FieldDecoder<string> = (value) =>
  isAbsolute(value) ? { value } : { problem: 'must be an absolute path' }

const multiaddrs: FieldDecoder<readonly string[]> = (value) => {
  const list = value.split(/[\s,]+/).filter((entry) => entry !== '')
  const isRight = list.every((entry) => readMultiaddr(entry)?.address === entry)
  return isRight && list.length > 0 && list.length <= MAX_ADDRESSES
    ? { value: list }
    : { problem: `must be 1 to ${MAX_ADDRESSES} addresses such as /ip4/192.0.2.7/tcp/4002, without a peer` }
}

const FIELDS = {
  driver: { decode: oneOf(...DRIVERS.keys()), default: undefined } as Field<string | undefined>,
  state: { decode: absolutePath, default: DEFAULT_STATE_FOLDER } as Field<string>,
  default_image: { decode: text, default: undefined } as Field<string | undefined>,
  ...ALLOWANCE_FIELDS,
  users: { decode: accounts, default: [] } as Field<readonly string[]>,
  remote_users: { decode: flag, default: true } as Field<boolean>,
  prices: { decode: flavorPrices, default: new Map() } as Field<FlavorPrices>,
  currency: { decode: currency, default: 'EUR' } as Field<string>,
  requests_at_once: { decode: integer(1, 100), default: DEFAULT_LIMITS.requestsAtOnce } as Field<number>,
  list_every_seconds: { decode: integer(1, 3600), default: 60 } as Field<number>,
  silent_seconds: { decode: integer(30, 86_400), default: DEFAULT_SILENCE_LIMIT_MS / 1000 } as Field<number>,
  listen: { decode: multiaddrs, default: [DEFAULT_LISTEN] } as Field<readonly string[]>,
  announce: { decode: multiaddrs, default: [] } as Field<readonly string[]>,
  relay: { decode: flag, default: true } as Field<boolean>,
  log_format: { decode: oneOf('json', 'human'), default: 'json' } as Field<'json' | 'human'>,
  log_level: { decode: oneOf('debug', 'info', 'warn', 'error'), default: 'info' } as Field<
    'debug' | 'info' | 'warn' | 'error'
  >,
} as const

/**
 * The settings in the configuration file, with what the command line says in place of it.
 *
 * @throws {ConfigError} unreadable - a named file that cannot be read; invalid - a bad value or unknown key; missing
 */
export async function loadAgentSettings(flags: AgentFlags): Promise<AgentSettings> {
  const path = flags.config ?? DEFAULT_CONFIG_PATH
  const settings = decodeAgentSettings(await readConfigText(path, flags.config === undefined), path)
  return flags.state === undefined ? settings : { ...settings, stateFolder: resolve(flags.state) }
}

/** The settings in the text of a file; `path` is for messages. @throws {ConfigError} invalid, missing */
export function decodeAgentSettings(content: string, path: string): AgentSettings {
  // Which section there may be depends on the driver; a wrong name is found with all other problems.
  const name = valueIn(content, 'driver') ?? ''
  const driver = DRIVERS.get(name)
  const sections = { ...sectionFields(name, driver?.fields ?? {}), ...userFields(content) }
  const file = decodeConfigText(content, path, { ...FIELDS, ...sections })
  const all: Readonly<Record<string, unknown>> = file
  return {
    stateFolder: file.state,
    driver: driver && { ...driver, name, settings: sectionValues(name, driver.fields, all) },
    defaultImage: file.default_image,
    limits: {
      ...toAllowance(file),
      launchesPerMinute: file.launches_per_minute ?? DEFAULT_LIMITS.launchesPerMinute,
      requestsAtOnce: file.requests_at_once,
    },
    users: allowedAccounts(file.users, all),
    hasRemoteUsers: file.remote_users,
    prices: { hourly: file.prices, currency: file.currency },
    listEveryMs: file.list_every_seconds * 1000,
    silenceLimitMs: file.silent_seconds * 1000,
    listen: file.listen,
    announce: file.announce,
    isRelay: file.relay,
    log: { level: file.log_level, format: file.log_format },
  }
}

/** The driver. @throws {ConfigError} missing - none is chosen */
export function requireDriver({ driver }: AgentSettings, path = DEFAULT_CONFIG_PATH): ChosenDriver {
  if (driver !== undefined) return driver
  throw new ConfigError('missing', 'No driver is configured', {
    hint: `Write "driver = NAME" into ${path}, and its settings below [NAME]. There are: ${[...DRIVERS.keys()].join(', ')}.`,
  })
}

/** Files of the agent for one cloud: an agent that enrolls for another one does not mix them up. */
export function cloudFolder({ stateFolder }: Pick<AgentSettings, 'stateFolder'>, cloudId: string): string {
  return join(stateFolder, cloudId)
}
