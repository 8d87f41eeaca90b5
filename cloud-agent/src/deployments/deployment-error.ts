import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why a deployment was rejected.
 * - `forged`: its content does not match the coordinator's signature
 * - `not-ours`: its definition has no cloud with this agent
 * - `sealed`: its contexts cannot be decrypted or decoded by this agent
 * - `incomplete`: a context is missing
 * - `not-allowed`: its owner has no access to this cloud
 */
export type DeploymentErrorCode = 'forged' | 'not-ours' | 'sealed' | 'incomplete' | 'not-allowed'

/** A rejected deployment. The message never includes content from its contexts. */
export class DeploymentError extends CodedError<DeploymentErrorCode> {}
