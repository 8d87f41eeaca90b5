import { type ConfigOf, type Fields, integer, oneOf, text } from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'

/** The operator's mail server. */
export interface SmtpConfig {
  readonly host: string
  readonly port: number
  readonly security: keyof typeof SMTP_PORTS
  readonly from: string
  readonly login: { readonly user: string; readonly passwordFile: string } | undefined
}

/** The operator's settings for notifications. */
export interface NotificationConfig {
  /** Undefined if mail is off. */
  readonly smtp: SmtpConfig | undefined
  /** `HOST` or `HOST:PORT`, in lower case. These may be internal, and may use plain HTTP. */
  readonly allowedWebhookHosts: readonly string[]
  /** The seed of the mesh key, with which webhooks are stored encrypted. */
  readonly seed?: Uint8Array | undefined
}

/** Timeout for one whole attempt. It is below the API clients' timeout, because they wait for a test. */
export const DELIVERY_TIMEOUT_MS = 20_000

const SMTP_PORTS = { starttls: 587, tls: 465, none: 25 } as const

/** The keys in the configuration file. */
export const NOTIFICATION_FIELDS = {
  'smtp-host': { decode: text, default: '' },
  'smtp-port': { decode: integer(1, 65_535), default: 0 },
  'smtp-security': { decode: oneOf('starttls', 'tls', 'none'), default: 'starttls' },
  'smtp-from': { decode: text, default: '' },
  'smtp-user': { decode: text, default: '' },
  'smtp-password-file': { decode: text, default: '' },
  'webhook-allowed-hosts': { decode: text, default: '' },
} as const satisfies Fields

type Settings = ConfigOf<typeof NOTIFICATION_FIELDS>

/** @throws {ConfigError} invalid */
export function decodeNotifications(file: Settings): NotificationConfig {
  const allowedWebhookHosts = file['webhook-allowed-hosts'].toLowerCase().match(/[^\s,]+/g) ?? []
  if (!allowedWebhookHosts.every((host) => /^([\w.-]+|\[[\da-f:]+\])(:\d+)?$/.test(host))) {
    throw invalid('"webhook-allowed-hosts" must list HOST or HOST:PORT, without schemes, paths or wildcards')
  }
  return { smtp: decodeSmtp(file), allowedWebhookHosts }
}

function decodeSmtp(file: Settings): SmtpConfig | undefined {
  const { 'smtp-host': host, 'smtp-security': security, 'smtp-from': from } = file
  const { 'smtp-user': user, 'smtp-password-file': passwordFile } = file
  if (host === '') return undefined
  if (!isEmailAddress(from)) throw invalid('"smtp-host" requires "smtp-from", an address such as muster@example.org')
  if ((user === '') !== (passwordFile === '')) throw invalid('"smtp-user" and "smtp-password-file" require each other')
  if (user !== '' && security === 'none') throw invalid('"smtp-security = none" would send the password unencrypted')
  const login = user === '' ? undefined : { user, passwordFile }
  return { host, port: file['smtp-port'] || SMTP_PORTS[security], security, from, login }
}

/** Accepts exactly one plain address: no display name, list, quoting or source route. */
export function isEmailAddress(address: string): boolean {
  return address.length <= 254 && /^\w[\w'+=-]*(\.[\w'+=-]+)*@[a-z\d-]+(\.[a-z\d-]+)+$/i.test(address)
}

function invalid(message: string): ConfigError {
  return new ConfigError('invalid', message, { hint: 'See docs/guides/clusters/notifications.md.' })
}
