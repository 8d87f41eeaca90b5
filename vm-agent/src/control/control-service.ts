import { join } from 'node:path'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { Refusal } from '@muster/runtime/control/control-error.ts'
import { createControlService } from '@muster/runtime/control/control-service.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { AGENT_VERSION } from '../machine/agent-version.ts'
import type { RequestHandlerDeps } from './handle-request.ts'

/** Name of the control socket in the state directory. */
export const CONTROL_SOCKET = 'agent.sock'
/** Version of the control protocol. Increment it when an older command would misread a response. */
export const CONTROL_VERSION = 1
/** Maximum request size. A request may carry a 1 MiB context, at up to six bytes per character in JSON. */
const MAX_REQUEST_BYTES = 8 * 1024 * 1024

/** Dependencies of `createAgentControl`. */
export interface AgentControlDeps extends RequestHandlerDeps {
  readonly random: Random
  readonly log: Log
  readonly stateDirectory: string
}

/** Creates the service that handles requests from local `muster-agent` commands. */
export function createAgentControl(deps: AgentControlDeps): Service {
  return createControlService({
    ...deps,
    socket: join(deps.stateDirectory, CONTROL_SOCKET),
    version: CONTROL_VERSION,
    program: `muster-agent ${AGENT_VERSION}`,
    maxRequestBytes: MAX_REQUEST_BYTES,
    async handle(fields, client) {
      // Imported on the first request, to save memory in the many agents that never get one.
      const { handleRequest } = await import('./handle-request.ts')
      try {
        return await handleRequest(deps, fields, client)
      } catch (error) {
        if (!(error instanceof CodedError)) throw error
        throw new Refusal(`${error.code}`, error.message, error.hint)
      }
    },
  })
}
