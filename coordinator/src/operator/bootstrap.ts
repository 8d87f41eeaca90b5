import { createHash } from 'node:crypto'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { insertAccount } from '../accounts/sign-in.ts'
import { issueApiToken, revokeApiToken, type TokenDeps } from '../accounts/tokens.ts'
import { appointOperator } from '../administration/operators.ts'
import type { Store } from '../store/store.ts'

/** Lifetime of the token. Every `muster up` replaces it. */
const TOKEN_DAYS = 365

/** The account and token to create. */
export interface BootstrapRequest {
  readonly gateway: string
  /** Any user name; it is turned into a valid login. Ignored if the account exists. */
  readonly login: string
  readonly tokenName: string
}

/**
 * Ensures that a gateway's owner has an operator account, which has no password, and issues a token for it. An earlier
 * token with the same name is revoked.
 *
 * @throws {ApiError} login-taken, account-suspended, too-many
 */
export async function bootstrapOwner(deps: TokenDeps, store: Store, request: BootstrapRequest) {
  const accountId = ownerIdOf(request.gateway)
  return await store.write(async (tx) => {
    const { login } =
      (await tx.accounts.byId(accountId)) ?? (await insertAccount(deps, tx, accountId, toLogin(request.login)))
    await appointOperator(tx, accountId, { actor: 'operator', at: deps.clock.now() })
    for (const { id, name } of await tx.apiTokens.list(accountId, { limit: deps.limits.tokensPerAccount })) {
      if (name === request.tokenName) await revokeApiToken(deps, tx, accountId, id)
    }
    const spec = { name: request.tokenName, scopes: ALL_SCOPES, expiresInDays: TOKEN_DAYS }
    return { accountId, login, token: (await issueApiToken(deps, tx, accountId, spec)).token }
  })
}

/**
 * Derives the owner's account ID from the gateway's. Volumes are labeled with it, so a later coordinator on the same gateway
 * gets them back. The leading zeros sort it before every generated ID.
 */
function ownerIdOf(gateway: string): string {
  return `acc_00${createHash('sha256').update(`muster owner ${gateway}`).digest('hex').slice(0, 24)}`
}

function toLogin(name: string): string {
  const login = name
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-')
    .replace(/^[^a-z]+/, '')
    .slice(0, 40)
    .replace(/-$/, '')
  return login.length < 2 ? 'owner' : login
}
