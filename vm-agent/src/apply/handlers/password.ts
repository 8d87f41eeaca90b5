import { daysSinceEpoch, passwordHashOf, setPasswordHash } from '../accounts/account-edits.ts'
import { findAccount, readAccountFiles, readLoginDefs } from '../accounts/account-files.ts'
import { changeAccounts } from '../accounts/change-accounts.ts'
import { hashOfRandomPassword, hashPassword, hasPassword, isHashOf, isLocked } from '../accounts/password-hash.ts'
import { ApplyError } from '../apply-error.ts'
import type { Machine } from '../machine.ts'
import { type ResourceHandler, type ResourceOf, UP_TO_DATE } from './handler.ts'

type Password = ResourceOf<'password'>

/**
 * Manages an account's password. A plain password is compared by hashing it with the current salt. Hashes are passed to
 * tools only on standard input.
 */
export const passwordHandler: ResourceHandler<'password'> = {
  kind: 'password',
  async inspect(desired, machine) {
    const files = await readAccountFiles(machine.tree)
    if (findAccount(files, desired.user) === undefined) throw unknownUser(desired.user)
    const present = passwordHashOf(files, desired.user)
    if (isUpToDate(desired, present)) return UP_TO_DATE
    return {
      action: hasPassword(present) ? 'update' : 'create',
      async perform(target) {
        const hash = hashFor(desired, target)
        await changeAccounts(target, {
          tools: [{ argv: ['chpasswd', '--encrypted'], input: `${desired.user}:${hash}\n` }],
          edit: async (now) =>
            setPasswordHash(
              now,
              await readLoginDefs(target.tree),
              desired.user,
              hash,
              daysSinceEpoch(target.setting.clock),
            ),
        })
        return undefined
      },
    }
  },
}

function isUpToDate(desired: Password, present: string | undefined): boolean {
  const { password } = desired
  switch (password.form) {
    case 'plain':
      return present !== undefined && isHashOf(present, password.secret)
    case 'hash':
      return present === password.secret.reveal()
    case 'generated':
      return hasPassword(present)
    case 'locked':
      return present !== undefined && isLocked(present)
  }
}

function hashFor(desired: Password, machine: Machine): string {
  const { password } = desired
  if (password.form === 'locked') return '!'
  if (password.form === 'hash') return checkedHash(password.secret.reveal(), desired.user)
  // A dry run never reads the hash back, so skip the slow hashing.
  if (machine.isPreview) return '*'
  if (password.form === 'plain') return hashPassword(password.secret, machine.setting.random)
  return hashOfRandomPassword(machine.setting.random)
}

/** A colon or line break in the hash could inject other fields or accounts. */
function checkedHash(hash: string, user: string): string {
  if (/^[!-9;-~]+$/.test(hash)) return hash
  throw new ApplyError('wrong-type', `the password hash of ${user} contains invalid characters`, {
    hint: 'Use a hash in the format printed by openssl passwd -6.',
  })
}

function unknownUser(user: string): ApplyError {
  return new ApplyError('unknown-account', `user ${user} does not exist on this machine`, {
    hint: `Define the user ${user} in the context before its password.`,
  })
}
