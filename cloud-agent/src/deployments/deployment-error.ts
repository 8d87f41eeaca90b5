import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why a deployment is not followed: `forged` its parts are not what the coordinator has signed · `not-ours` its definition
 * gives this agent no cloud · `sealed` its contexts cannot be opened with the key of this agent · `incomplete` a context is
 * missing · `not-allowed` the cloud is not open to its owner
 */
export type DeploymentErrorCode = 'forged' | 'not-ours' | 'sealed' | 'incomplete' | 'not-allowed'

/** A deployment that is refused. The message holds nothing of its contexts. */
export class DeploymentError extends CodedError<DeploymentErrorCode> {}
