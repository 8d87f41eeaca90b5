import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why a deployment was rejected.
 * - `forged`: its content does not match what its owner signed
 * - `replayed`: a newer one is in effect, or the cluster has been deleted since it was signed
 * - `sealed`: its contexts cannot be decrypted or decoded by this agent
 * - `incomplete`: a context is missing
 * - `not-allowed`: its owner has no access to this cloud
 */
export type DeploymentErrorCode = 'forged' | 'replayed' | 'sealed' | 'incomplete' | 'not-allowed'

/** A rejected deployment. The message never includes content from its contexts. */
export class DeploymentError extends CodedError<DeploymentErrorCode> {}
