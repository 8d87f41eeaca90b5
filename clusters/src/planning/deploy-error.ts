import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why a cluster cannot be deployed.
 *
 * `unknown-cloud` the account has no cloud of this name · `unknown-service` the definition has no such service, or a
 * context names one · `count-refused` a number of machines that the definition does not allow · `machines-missing` the
 * clouds cannot give all that it needs · `unknown-context` a service names a context or version that the account does
 * not have · `no-agent` no cloud of the cluster has an agent to seal contexts to · `secrets-sealed` its secrets open
 * for other browsers or command lines only · `cluster-ending` its machines are being deleted · `time-over` its
 * definition has it end before now · `parameters-missing` a context needs a value that its service does not give · `no-such-machine` it has no machine of this name · `ambiguous-machine` several
 * clouds have one · `machine-leaving` the machine is to be deleted · `last-cloud` its workers cannot leave the only
 * cloud that they have
 */
export type DeployErrorCode =
  | 'unknown-cloud'
  | 'unknown-service'
  | 'count-refused'
  | 'machines-missing'
  | 'unknown-context'
  | 'parameters-missing'
  | 'no-agent'
  | 'secrets-sealed'
  | 'cluster-ending'
  | 'time-over'
  | 'no-such-machine'
  | 'ambiguous-machine'
  | 'machine-leaving'
  | 'last-cloud'

/** A deployment that was refused before anything has changed; exit code 1 (`count-refused`: 65, `secrets-sealed`: 77). */
export class DeployError extends CodedError<DeployErrorCode> {}
