import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why a gateway could not be set up or reached.
 * - `gateway-failed`: it did not come up. The message names the step
 * - `gateway-unreachable`: ssh could not connect or sign in
 * - `gateway-intercepted`: whoever answered at its address does not have its host key
 */
export type GatewayErrorCode = 'gateway-failed' | 'gateway-unreachable' | 'gateway-intercepted'

/** A gateway that does not work. The hint gives the likely cause, and `details.console` the end of its console. */
export class GatewayError extends CodedError<GatewayErrorCode> {}
