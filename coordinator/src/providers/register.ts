import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredAccount } from '../store/accounts/accounts.ts'
import type { Transaction } from '../store/store.ts'
import type { ProviderConfig } from './config.ts'
import { similarLogins, toLogin } from './free-login.ts'
import type { Person } from './person.ts'

/** A new account for a provider's user. */
export interface Registered {
  readonly account: StoredAccount
  /** The preferred login, if it was already taken. */
  readonly takenLogin: string | undefined
}

/**
 * Creates an account for a new user and records the event. A matching name or email address never links to an existing
 * account; the user gets a free login instead.
 *
 * @throws {ApiError} registration-closed
 */
export async function register(
  { clock, ids, random }: Pick<Parts, 'clock' | 'ids' | 'random'>,
  tx: Transaction,
  config: ProviderConfig,
  person: Person,
): Promise<Registered> {
  requireWelcome(config, person)
  const preferred = toLogin(person.login)
  const createdAt = clock.now()
  const id = ids('acc')
  const logins = similarLogins(preferred, random)
  let login = logins.next().value
  while (!(await tx.accounts.insert({ id, login, createdAt }))) login = logins.next().value
  await tx.events.append({
    accountId: id,
    at: createdAt,
    type: 'account-created',
    subject: id,
    actor: id,
    data: { login, provider: config.name },
  })
  return { account: { id, login, createdAt }, takenLogin: login === preferred ? undefined : preferred }
}

/** Requires that the provider's settings allow this user to register. */
function requireWelcome({ registration, title }: ProviderConfig, { groups = [] }: Person): void {
  if (registration === 'open') return
  const isMember = registration !== 'closed' && groups.some((group) => registration.includes(group))
  if (isMember) return
  const whom = registration === 'closed' ? 'Nobody' : `Only members of ${registration.join(' or ')}`
  throw new ApiError('registration-closed', `${whom} from ${title} can create an account here.`, {
    hint: `If you already have an account, sign in as usual and link ${title} in its settings. Otherwise, contact the operator.`,
  })
}
