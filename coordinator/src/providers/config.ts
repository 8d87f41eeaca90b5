import { ProviderName } from '@muster/protocol/wire/accounts/providers.ts'
import {
  type ConfigOf,
  type FieldDecoder,
  type Fields,
  oneOf,
  sectionFields,
  sectionNames,
  sectionValues,
  text,
} from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { Value } from 'typebox/value'

const SECTION = 'provider'

/** Keys of a section `[provider NAME]`. */
const FIELDS = {
  title: { decode: text, default: '' },
  issuer: { decode: issuer },
  'client-id': { decode: text },
  'client-secret-file': { decode: text },
  'client-authentication': { decode: oneOf('basic', 'post'), default: 'basic' },
  scopes: { decode: text, default: 'openid profile' },
  'login-claim': { decode: text, default: 'preferred_username' },
  'name-claim': { decode: text, default: 'name' },
  'groups-claim': { decode: text, default: '' },
  registration: { decode: oneOf('open', 'closed'), default: 'open' },
  'registration-groups': { decode: text, default: '' },
  'operator-groups': { decode: text, default: '' },
} as const satisfies Fields

/** The configuration of an OpenID Connect provider. */
export interface ProviderConfig {
  /** The section name, used in URLs and as the prefix of the provider's groups. */
  readonly name: string
  /** The label on the sign-in page. */
  readonly title: string
  readonly issuer: string
  readonly clientId: string
  readonly clientSecretFile: string
  /** How the secret is sent: in a header, or in the body. */
  readonly clientAuthentication: 'basic' | 'post'
  readonly scopes: string
  /** Claim names. `groups` is undefined if the provider's groups are not used. */
  readonly claims: { readonly login: string; readonly name: string; readonly groups: string | undefined }
  /** Who gets an account on first sign-in: everyone, no one, or members of these groups. */
  readonly registration: 'open' | 'closed' | readonly string[]
  /** Members of these groups are operators. */
  readonly operatorGroups: readonly string[]
}

/**
 * Returns the fields of every `[provider NAME]` section in a file.
 *
 * @throws {ConfigError} invalid - a name is invalid
 */
export function providerFields(content: string, path: string): Fields {
  const names = sectionNames(content, SECTION)
  const wrong = names.find((name) => !Value.Check(ProviderName, name))
  if (wrong !== undefined) {
    throw new ConfigError('invalid', `${path}: [provider ${wrong}] has an invalid name`, {
      hint: 'Use a lowercase letter followed by up to 30 letters, digits and dashes.',
    })
  }
  return Object.fromEntries(names.flatMap((name) => Object.entries(sectionFields(`${SECTION} ${name}`, FIELDS))))
}

/** The providers of a file that was decoded with `providerFields`. @throws {ConfigError} invalid */
export function providersIn(content: string, file: Readonly<Record<string, unknown>>): readonly ProviderConfig[] {
  return sectionNames(content, SECTION).map((name) =>
    toProvider(name, sectionValues(`${SECTION} ${name}`, FIELDS, file)),
  )
}

function toProvider(name: string, file: ConfigOf<typeof FIELDS>): ProviderConfig {
  const groups = namesIn(file['registration-groups'])
  const operatorGroups = namesIn(file['operator-groups'])
  if (groups.length + operatorGroups.length > 0 && file['groups-claim'] === '') {
    throw new ConfigError('invalid', `[provider ${name}] lists groups but has no "groups-claim"`, {
      hint: 'Set "groups-claim" to the claim in which the provider sends a user’s groups.',
    })
  }
  return {
    name,
    title: file.title || name,
    issuer: file.issuer,
    clientId: file['client-id'],
    clientSecretFile: file['client-secret-file'],
    clientAuthentication: file['client-authentication'],
    scopes: file.scopes,
    claims: { login: file['login-claim'], name: file['name-claim'], groups: file['groups-claim'] || undefined },
    registration: file.registration === 'open' && groups.length > 0 ? groups : file.registration,
    operatorGroups,
  }
}

/** Splits a comma-separated list, such as `atlas, cms`. */
function namesIn(value: string): readonly string[] {
  return value.split(',').flatMap((name) => name.trim() || [])
}

/** Whether a URL is plain HTTP on loopback, the only case in which a provider needs no TLS. */
export function isLoopback(address: string): boolean {
  return /^http:\/\/(localhost|127\.[\d.]+|\[::1\])(:\d+)?(\/|$)/.test(address)
}

function issuer(value: string): ReturnType<FieldDecoder<string>> {
  const isRight = URL.canParse(value) && (value.startsWith('https://') || isLoopback(value))
  return isRight ? { value } : { problem: 'must be an https URL' }
}
