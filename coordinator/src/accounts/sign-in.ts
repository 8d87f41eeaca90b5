import type { Credentials } from '@muster/protocol/wire/accounts/accounts.ts'
import { networkOf } from '../address.ts'
import { groupsOf } from '../fairness/groups.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredAccount } from '../store/accounts/accounts.ts'
import type { Visitor } from './known-locations.ts'
import type { CheckPassword } from './password-check.ts'
import { type StartedSession, startSession } from './sessions.ts'

/** Registration and sign-in. */
export interface SignIn {
  /** @throws {ApiError} registration-closed, login-taken, slow-down */
  register(credentials: Credentials, from: Visitor): Promise<StartedSession>
  /** @throws {ApiError} wrong-credentials, slow-down */
  signIn(credentials: Credentials, from: Visitor): Promise<StartedSession>
}

/** Creates the registration and sign-in service. */
export function createSignIn(parts: Parts, checkPassword: CheckPassword): SignIn {
  const { store, limits, rateLimits, metrics } = parts

  return {
    async register({ login, password }, from) {
      if (!parts.isRegistrationOpen) throw new ApiError('registration-closed')
      const buckets = [{ name: `register:${networkOf(from.address)}`, limit: limits.newAccountsPerNetwork }]
      const groups = groupsOf(from.address, false)
      await rateLimits.pass(buckets, groups)
      const account = await createAccount({ ...parts, passwordHasher: parts.hasherFor(groups) }, login, password)
      return store.write((tx) => startSession(parts, tx, account, from))
    },

    async signIn({ login, password }, from) {
      const checked = await checkPassword(login, password, from)
      if (checked === undefined) throw new ApiError('wrong-credentials')
      const started = await store.write(async (tx) => {
        if (!(await checked.confirm(tx))) throw new ApiError('wrong-credentials')
        return startSession(parts, tx, checked.account, from)
      })
      metrics.signIn('done')
      return started
    },
  }
}

/**
 * Creates an account and records the event.
 *
 * @throws {ApiError} login-taken
 */
export async function createAccount(
  deps: Pick<Parts, 'store' | 'clock' | 'ids' | 'passwordHasher'>,
  login: string,
  password: string,
): Promise<StoredAccount> {
  const passwordHash = await deps.passwordHasher.hash(password)
  const account = { id: deps.ids('acc'), login, createdAt: deps.clock.now() }
  return deps.store.write(async (tx) => {
    if (!(await tx.accounts.insert(account))) throw new ApiError('login-taken')
    const { id, createdAt } = account
    await tx.identities.setPassword(id, passwordHash)
    await tx.events.append({
      accountId: id,
      at: createdAt,
      type: 'account-created',
      subject: id,
      actor: id,
      data: { login },
    })
    return account
  })
}
