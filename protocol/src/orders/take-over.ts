import type { Guest, TakeOver } from '../wire/machine-access.ts'
import type { Statement } from './statement.ts'

/** What an heir says of anything: which offer she accepts, and whom it is to obey. */
export type Acceptance = Pick<TakeOver, 'offer' | 'keyring'>

/**
 * Whether the heir has accepted this offer. One of her clients has to have signed that, and the offer names them.
 *
 * @param heir - undefined: nothing is offered
 * @param offer - version of the statement that offers it
 */
export function isAcceptedBy({ by, value }: Statement<Acceptance>, heir: Guest | undefined, offer: number): boolean {
  const isHers = heir?.clients.some(({ signing }) => signing === by) === true
  return isHers && value.offer === offer && value.keyring.accountId === heir.accountId
}
