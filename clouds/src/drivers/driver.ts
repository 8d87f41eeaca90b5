import type { GuestNotice } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { type ConfigOf, decodeConfigText, type Fields } from '@muster/runtime/config/config.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { FindAccounts } from '../cloud/accounts.ts'
import type { Cloud } from '../cloud/cloud.ts'
import type { DriverSettings, Infrastructure } from '../cloud/infrastructure.ts'

/** What a driver receives in addition to its settings. */
export interface DriverContext {
  readonly clock: Clock
  /** The agent's environment variables, which may contain credentials. */
  readonly environment: Readonly<Record<string, string | undefined>>
  /** The agent's state folder. A driver that stores files uses its own subfolder. */
  readonly stateFolder: string
  /** Whether the driver may repeat single requests, for a caller that has no backoff of its own. @default false */
  readonly isRetrying?: boolean
}

/** What `muster up` needs in order to create a gateway in one kind of cloud. */
export interface GatewaySupport {
  /** The product's name, such as `OpenStack`. */
  readonly title: string
  readonly findAccounts: FindAccounts
  /** @throws {ConfigError} if the settings are invalid, or the credentials cannot be read */
  openInfrastructure(settings: DriverSettings, context: DriverContext): Promise<Infrastructure>
}

/** A driver for one kind of cloud: its settings and how to open it. */
export interface Driver {
  /** The keys of the driver's section in the configuration file. */
  readonly fields: Fields
  /** Undefined only for drivers whose machines run on the agent's own computer. */
  readonly gateway: GatewaySupport | undefined
  /**
   * Opens the driver for one account.
   *
   * @param settings - values decoded with `fields`
   * @throws {ConfigError} if the credentials or certificates cannot be read
   */
  open(settings: Readonly<Record<string, unknown>>, context: DriverContext): Promise<Cloud>
  /** Returns a notice if these settings refuse guests. */
  guestNotice(settings: Readonly<Record<string, unknown>>): GuestNotice | undefined
}

interface TypedDriver<F extends Fields> extends Pick<Driver, 'gateway'> {
  readonly fields: F
  open(settings: ConfigOf<F>, context: DriverContext): Promise<Cloud>
  readonly guestNotice?: (settings: ConfigOf<F>) => GuestNotice | undefined
}

/** Builds a `Driver` from functions whose settings have the types of its fields. */
export function driverOf<F extends Fields>({ fields, open, guestNotice, gateway }: TypedDriver<F>): Driver {
  return {
    fields,
    gateway,
    open: (settings, context) => open(settings as ConfigOf<F>, context),
    guestNotice: (settings) => guestNotice?.(settings as ConfigOf<F>),
  }
}

/** Formats settings as lines of a configuration file. Values are quoted, because `#` and `;` would start a comment. */
export function formatSettings(settings: DriverSettings): string {
  return Object.entries(settings)
    .map(([key, value]) => `${key} = ${/^[\w.,:/@*+ -]*$/.test(value) ? value : JSON.stringify(value)}\n`)
    .join('')
}

/** Decodes settings that do not come from a file. @throws {ConfigError} invalid, missing */
export function decodeSettings<F extends Fields>(fields: F, settings: DriverSettings): ConfigOf<F> {
  return decodeConfigText(formatSettings(settings), "the cloud's settings", fields)
}
