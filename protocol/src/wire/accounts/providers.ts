import { type Static, Type } from 'typebox'
import { idSchema, Timestamp } from '../common.ts'
import { Session } from './accounts.ts'

/**
 * An identity provider's name in the coordinator's configuration. It also prefixes the provider's groups, as in
 * `cern:atlas`.
 */
export const ProviderName = Type.String({
  pattern: '^[a-z][a-z0-9-]{0,30}$',
  description: 'a lower-case letter, then up to 30 letters, digits and dashes',
})

/** An identity provider for sign-in, as listed in `/.well-known/muster.json`. */
export const Provider = Type.Object({ name: ProviderName, title: Type.String() })
export type Provider = Static<typeof Provider>

/**
 * Why the user is sent to a provider: to `sign-in`, to `link` it to the current account, or to `confirm` their identity
 * by signing in again.
 */
export const ProviderPurpose = Type.Union([Type.Literal('sign-in'), Type.Literal('link'), Type.Literal('confirm')])
export type ProviderPurpose = Static<typeof ProviderPurpose>

/** `POST /providers/{provider}/requests` (201): returns the URL to redirect the browser to. */
export const NewProviderRequest = Type.Object({ purpose: ProviderPurpose })
export const ProviderRequest = Type.Object({ url: Type.String() })
export type ProviderRequest = Static<typeof ProviderRequest>

/**
 * `POST /providers/{provider}/replies`: the query string of the provider's redirect back to `/signin/with/{provider}`.
 */
export const NewProviderReply = Type.Object({ query: Type.String({ maxLength: 8000 }) })

/** The result of a provider's reply. After a sign-in, the session is a new one. */
export const AcceptedReply = Type.Object({
  purpose: ProviderPurpose,
  session: Session,
  /** The name that the provider suggested for a new account; present only if it was already taken. */
  takenLogin: Type.Optional(Type.String()),
})
export type AcceptedReply = Static<typeof AcceptedReply>

export const IdentityId = idSchema('idn')

/** An external identity that can sign in to the account. */
export const Identity = Type.Object({
  id: IdentityId,
  issuer: Type.String(),
  /** Absent if the issuer is no longer configured. */
  provider: Type.Optional(Provider),
  /** The user's name at the provider; may be empty. */
  name: Type.String(),
  linkedAt: Timestamp,
})
export type Identity = Static<typeof Identity>

/** `GET /identities`: the account's sign-in methods. */
export const IdentityList = Type.Object({
  hasPassword: Type.Boolean(),
  /** Whether the session was confirmed in the last ten minutes. */
  isConfirmed: Type.Boolean(),
  items: Type.Array(Identity),
  /** Groups asserted by the providers in the last seven days, such as `cern:atlas`. */
  groups: Type.Array(Type.String()),
})
export type IdentityList = Static<typeof IdentityList>
