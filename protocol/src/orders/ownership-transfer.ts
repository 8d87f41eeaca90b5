import type { Guest, TakeOver } from '../wire/machines/machine-access.ts'
import type { Statement } from './statement.ts'

/** The recipient's acceptance of an ownership transfer: which transfer, and the keyring to trust from then on. */
export type Acceptance = Pick<TakeOver, 'transferVersion' | 'keyring'>

/**
 * Whether the recipient has accepted this transfer, with a signature from one of the clients that the transfer names.
 *
 * @param heir - the recipient; undefined if no transfer is pending
 * @param transferVersion - version of the access list that proposes the transfer
 */
export function isAcceptedBy(
  { by, value }: Statement<Acceptance>,
  heir: Guest | undefined,
  transferVersion: number,
): boolean {
  const isRecipient = heir?.clients.some(({ signing }) => signing === by) === true
  return isRecipient && value.transferVersion === transferVersion && value.keyring.accountId === heir.accountId
}
