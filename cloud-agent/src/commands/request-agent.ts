import { join } from 'node:path'
import { ControlError, Refusal } from '@muster/runtime/control/control-error.ts'
import { requestDaemon } from '@muster/runtime/control/request-daemon.ts'
import type { AgentSettings } from '../config/agent-settings.ts'
import { CONTROL_SOCKET, CONTROL_VERSION } from '../control/agent-control.ts'
import { AgentError } from '../enrollment/agent-error.ts'

/**
 * Sends one request to the running agent over its control socket.
 *
 * @param decode - returns undefined for a message that is not the expected response
 * @param fields - the rest of the request
 * @returns the response, or undefined if no agent is running
 * @throws {AgentError} not-ready - the agent is running but not responding
 */
export async function requestAgent<A extends { readonly type: string }>(
  { stateFolder }: Pick<AgentSettings, 'stateFolder'>,
  command: string,
  decode: (message: object) => A | undefined,
  signal: AbortSignal,
  fields: object = {},
): Promise<A | undefined> {
  const options = {
    socket: join(stateFolder, CONTROL_SOCKET),
    version: CONTROL_VERSION,
    decode,
    isLast: () => true,
    signal,
  }
  try {
    for await (const response of requestDaemon({ ...fields, command }, options)) return response
    return undefined
  } catch (cause) {
    if (cause instanceof ControlError && cause.code === 'no-daemon') return undefined
    if (!(cause instanceof ControlError || cause instanceof Refusal)) throw cause
    throw new AgentError('not-ready', `The running agent is not responding: ${cause.message}`, {
      cause,
      hint: 'Try again in a moment, as the user that runs the agent.',
    })
  }
}
