import { type Static, Type } from 'typebox'
import { AccountId, Login } from '../accounts/accounts.ts'

/** The output of `muster-coordinator bootstrap`. Contains a secret. */
export const Bootstrapped = Type.Object({
  /** The coordinator's public URL, with its pin. */
  url: Type.String({ maxLength: 2000 }),
  pin: Type.String({ pattern: '^[A-Za-z0-9_-]{43}$' }),
  accountId: AccountId,
  login: Login,
  /** An API token with all scopes. */
  token: Type.String({ maxLength: 200 }),
})
export type Bootstrapped = Static<typeof Bootstrapped>
