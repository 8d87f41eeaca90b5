import type { ProviderConfig } from './config.ts'

/** Maximum stored length of a name; providers enforce no limit. */
const MAX_CHARS = 200
/** Maximum groups read per user. `groupsToStore` selects which are stored. */
const MAX_GROUPS = 100_000

/** A provider's claims about a user. */
export type Claims = Readonly<Record<string, unknown>>

/** A user as described by a provider. Only issuer and subject identify the user. */
export interface Person {
  readonly issuer: string
  readonly subject: string
  /** The user name at the provider. It is unverified, and may belong to someone else here. */
  readonly login: string | undefined
  /** The display name; may be empty. */
  readonly name: string
  /** Undefined if the provider omitted the claim, which differs from an empty list. */
  readonly groups: readonly string[] | undefined
  /** Whether some groups were ignored because they were invalid or too many. */
  readonly hasStrangeGroups: boolean
}

/** Reads a user from the ID token and the userinfo response, which takes precedence. */
export function describePerson(config: ProviderConfig, token: Claims, userinfo: Claims): Person {
  const claims = { ...token, ...userinfo }
  const login = claims[config.claims.login]
  const name = claims[config.claims.name]
  const groups = config.claims.groups === undefined ? undefined : claims[config.claims.groups]
  return {
    issuer: String(token['iss']),
    subject: String(token['sub']),
    login: typeof login === 'string' ? login : undefined,
    name: typeof name === 'string' ? name.slice(0, MAX_CHARS) : '',
    ...readGroups(groups),
  }
}

/** Reads a string or a list of strings. Keycloak can send groups as paths with a leading slash. */
function readGroups(claim: unknown): Pick<Person, 'groups' | 'hasStrangeGroups'> {
  if (claim === undefined || claim === null) return { groups: undefined, hasStrangeGroups: false }
  const list: readonly unknown[] = Array.isArray(claim) ? claim : [claim]
  const names = list
    .filter((group) => typeof group === 'string')
    .map((group) => group.replace(/^\//, ''))
    .filter((group) => group !== '' && group.length <= MAX_CHARS)
  const hasStrangeGroups = names.length < list.length || names.length > MAX_GROUPS
  const isNonsense = names.length === 0 && hasStrangeGroups
  return { groups: isNonsense ? undefined : names.slice(0, MAX_GROUPS), hasStrangeGroups }
}
