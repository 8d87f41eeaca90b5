import { type Static, Type } from 'typebox'
import { Session } from './accounts.ts'
import { idSchema, Timestamp } from './common.ts'

/** Name of an identity provider in the coordinator's configuration file; also in front of its groups, as in `cern:atlas`. */
export const ProviderName = Type.String({
  pattern: '^[a-z][a-z0-9-]{0,30}$',
  description: 'a lower-case letter, then up to 30 letters, digits and dashes',
})

/** An identity provider with which people can sign in, as `/.well-known/muster.json` lists it. */
export const Provider = Type.Object({ name: ProviderName, title: Type.String() })
export type Provider = Static<typeof Provider>

/**
 * Why somebody goes to a provider: to sign in, to add it to the account that is signed in (`link`), or to show that it is
 * still her (`confirm`), for which the provider asks her to sign in anew.
 */
export const ProviderPurpose = Type.Union([Type.Literal('sign-in'), Type.Literal('link'), Type.Literal('confirm')])
export type ProviderPurpose = Static<typeof ProviderPurpose>

/** `POST /providers/{provider}/requests` (201): the address to which the browser has to go. */
export const NewProviderRequest = Type.Object({ purpose: ProviderPurpose })
export const ProviderRequest = Type.Object({ url: Type.String() })
export type ProviderRequest = Static<typeof ProviderRequest>

/** `POST /providers/{provider}/replies`: the query with which the provider has sent the browser back to `/signin/with/{provider}`. */
export const NewProviderReply = Type.Object({ query: Type.String({ maxLength: 8000 }) })

/** What the reply has brought: the session, which is a new one after signing in. */
export const AcceptedReply = Type.Object({
  purpose: ProviderPurpose,
  session: Session,
  /** The name that the provider wished for a new account; absent unless somebody else has it here. */
  takenLogin: Type.Optional(Type.String()),
})
export type AcceptedReply = Static<typeof AcceptedReply>

export const IdentityId = idSchema('idn')

/** A person at an identity provider who may sign in to the account. */
export const Identity = Type.Object({
  id: IdentityId,
  issuer: Type.String(),
  /** Absent when the coordinator no longer knows the issuer. */
  provider: Type.Optional(Provider),
  /** Name of the person there, perhaps empty. */
  name: Type.String(),
  linkedAt: Timestamp,
})
export type Identity = Static<typeof Identity>

/** `GET /identities`: the ways in which one can sign in to the account. */
export const IdentityList = Type.Object({
  hasPassword: Type.Boolean(),
  /** Whether the session was confirmed in the last ten minutes. */
  isConfirmed: Type.Boolean(),
  items: Type.Array(Identity),
  /** Proven by the providers in the last seven days, as `cern:atlas`. */
  groups: Type.Array(Type.String()),
})
export type IdentityList = Static<typeof IdentityList>
