import { CodedError } from '../errors/coded-error.ts'

/**
 * Why an order, or what goes with it, failed.
 *
 * `forged` a message that does not authenticate, or is meant for somebody else · `protocol` the other side said what this
 * version does not know · `too-large` above the limit of a message · `unknown-client` this browser or command line is not
 * known to the machines of the account yet · `unknown-machine` the machine was paired by a client that is not known here, or
 * before machines took orders · `machine-silent` it does not fetch the order, or fell silent · `refused` the machine said no,
 * see `details.reason` · `keyring-changed` another client changed the list at the same time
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
