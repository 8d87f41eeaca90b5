import type { Credentials, NewAccount } from '@muster/protocol/wire/accounts/accounts.ts'
import { networkOf } from '../address.ts'
import { appointOperator } from '../administration/operators.ts'
import { isSetupToken } from '../administration/setup-token.ts'
import { groupsOf } from '../fairness/groups.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredAccount } from '../store/accounts/accounts.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { hashToken } from '../token.ts'
import type { Visitor } from './known-locations.ts'
import type { CheckPassword } from './password-check.ts'
import { type StartedSession, startSession } from './sessions.ts'

/** Registration and sign-in. */
export interface SignIn {
  /** @throws {ApiError} registration-closed, login-taken, slow-down */
  register(account: NewAccount, from: Visitor): Promise<StartedSession>
  /** @throws {ApiError} wrong-credentials, slow-down */
  signIn(credentials: Credentials, from: Visitor): Promise<StartedSession>
}

/** Adds a new account to the group that invited it. */
type JoinGroup = (parts: Parts, tx: Transaction, invitation: string, by: AccountPrincipal) => Promise<unknown>

/** Creates the registration and sign-in service. */
export function createSignIn(parts: Parts, checkPassword: CheckPassword, joinGroup: JoinGroup): SignIn {
  const { store, limits, rateLimits, metrics } = parts

  return {
    async register({ login, password, ...tokens }, from) {
      await requireAdmission(parts, store.read, tokens)
      const buckets = [{ name: `register:${networkOf(from.address)}`, limit: limits.newAccountsPerNetwork }]
      const groups = groupsOf(from.address, false)
      await rateLimits.pass(buckets, groups)
      const passwordHash = await parts.hasherFor(groups).hash(password)
      return store.write(async (tx) => {
        // Check again: another request may have used up the setup link or the invitation.
        const used = await requireAdmission(parts, tx, tokens)
        const account = await insertAccount(parts, tx, parts.ids('acc'), login, passwordHash)
        if (tokens.setupToken !== undefined)
          await appointOperator(tx, account.id, { actor: 'operator', at: account.createdAt })
        const started = await startSession(parts, tx, account, from)
        if (used !== undefined) await joinGroup(parts, tx, used, started.principal)
        return started
      })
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
 * Requires the setup token, open registration, or an invitation from an operator. Other users' invitations do not
 * count, or any user could admit anyone.
 *
 * @returns the invitation, if it was needed
 * @throws {ApiError} registration-closed
 */
async function requireAdmission(
  parts: Parts,
  read: Repositories,
  { invitation: token, setupToken }: Pick<NewAccount, 'invitation' | 'setupToken'>,
): Promise<string | undefined> {
  if (setupToken !== undefined) {
    if (await isSetupToken(read, setupToken)) return undefined
    throw new ApiError(
      'registration-closed',
      'This setup link is incomplete, or the coordinator already has an operator.',
    )
  }
  if (parts.isRegistrationOpen) return undefined
  const invitation =
    token === undefined ? undefined : await read.invitations.byToken(hashToken(token), parts.clock.now())
  const group = invitation === undefined ? undefined : await read.groups.byId(invitation.groupId)
  if (group !== undefined && (await read.operators.all()).some(({ accountId }) => accountId === group.ownerId))
    return token
  throw new ApiError(
    'registration-closed',
    token === undefined ? undefined : 'Only a valid invitation from an operator lets you create an account.',
  )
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
  return deps.store.write((tx) => insertAccount(deps, tx, deps.ids('acc'), login, passwordHash))
}

/** Like `createAccount`, inside a transaction and with an optional password. @throws {ApiError} login-taken */
export async function insertAccount(
  { clock }: Pick<Parts, 'clock'>,
  tx: Repositories,
  id: string,
  login: string,
  passwordHash?: string,
): Promise<StoredAccount> {
  const account = { id, login, createdAt: clock.now() }
  if (!(await tx.accounts.insert(account))) throw new ApiError('login-taken')
  if (passwordHash !== undefined) await tx.identities.setPassword(id, passwordHash)
  await tx.events.append({
    accountId: id,
    at: account.createdAt,
    type: 'account-created',
    subject: id,
    actor: id,
    data: { login },
  })
  return account
}
