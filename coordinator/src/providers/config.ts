import { ProviderName } from '@muster/protocol/wire/providers.ts'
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

/** An OpenID Connect provider with which people sign in. */
export interface ProviderConfig {
  /** Of its section: in addresses, and in front of its groups. */
  readonly name: string
  /** On the sign-in page. */
  readonly title: string
  readonly issuer: string
  readonly clientId: string
  readonly clientSecretFile: string
  /** How the secret is sent: in a header, or in the body. */
  readonly clientAuthentication: 'basic' | 'post'
  readonly scopes: string
  /** Names of claims; that of the groups is undefined when the provider proves none. */
  readonly claims: { readonly login: string; readonly name: string; readonly groups: string | undefined }
  /** Who gets an account at the first sign-in: everybody, nobody, or members of one of these groups. */
  readonly registration: 'open' | 'closed' | readonly string[]
  /** Members of one of these groups operate the coordinator. */
  readonly operatorGroups: readonly string[]
}

/** Fields of all sections `[provider NAME]` of a file. @throws {ConfigError} invalid - a name that cannot be used */
export function providerFields(content: string, path: string): Fields {
  const names = sectionNames(content, SECTION)
  const wrong = names.find((name) => !Value.Check(ProviderName, name))
  if (wrong !== undefined) {
    throw new ConfigError('invalid', `${path}: [provider ${wrong}] needs another name`, {
      hint: 'Use a lower-case letter, then up to 30 letters, digits and dashes.',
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
    throw new ConfigError('invalid', `[provider ${name}] names groups without groups-claim`, {
      hint: 'Name the claim in which the provider sends the groups of a person.',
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

/** `atlas, cms` */
function namesIn(value: string): readonly string[] {
  return value.split(',').flatMap((name) => name.trim() || [])
}

/** Whether a provider is on this very machine, which alone may speak without encryption. */
export function isLoopback(address: string): boolean {
  return /^http:\/\/(localhost|127\.[\d.]+|\[::1\])(:\d+)?(\/|$)/.test(address)
}

function issuer(value: string): ReturnType<FieldDecoder<string>> {
  const isRight = URL.canParse(value) && (value.startsWith('https://') || isLoopback(value))
  return isRight ? { value } : { problem: 'must be an https address' }
}
