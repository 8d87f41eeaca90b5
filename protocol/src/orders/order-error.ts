import { CodedError } from '../errors/coded-error.ts'

/**
 * Reasons why an order or a related operation failed.
 *
 * - `forged`: a message failed authentication or is for another recipient
 * - `protocol`: this version does not understand the other side's message
 * - `too-large`: a message exceeds the size limit
 * - `unknown-client`: this browser or CLI has not been admitted yet
 * - `unknown-machine`: the machine was paired by an untrusted client, or before machines accepted orders
 * - `machine-silent`: the machine did not fetch the order or stopped responding
 * - `refused`: the machine rejected the order; see `details.reason`
 * - `keyring-changed`: another client changed the list concurrently
 */
export type OrderErrorCode =
  | 'forged'
  | 'protocol'
  | 'too-large'
  | 'unknown-client'
  | 'unknown-machine'
  | 'machine-silent'
  | 'refused'
  | 'keyring-changed'

/** An order that failed; exit code 75 (`refused`: 1, `unknown-client`, `unknown-machine`: 77). */
export class OrderError extends CodedError<OrderErrorCode> {}
