import { join } from 'node:path'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { Refusal } from '@muster/runtime/control/control-error.ts'
import { createControlService } from '@muster/runtime/control/control-service.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { AGENT_VERSION } from '../machine/agent-version.ts'
import type { AnsweringAgent } from './answer-question.ts'

/** Name of the socket in the state directory: two agents of one machine have two. */
export const CONTROL_SOCKET = 'agent.sock'
/** Version of the questions and answers. Raise it when an older command would misread an answer. */
export const CONTROL_VERSION = 1
/** A question may carry a context of 1 MiB, whose characters take up to six bytes each in JSON. */
const MAX_QUESTION_BYTES = 8 * 1024 * 1024

/** Dependencies of `createAgentControl`. */
export interface AgentControlDeps extends AnsweringAgent {
  readonly random: Random
  readonly log: Log
  readonly stateDirectory: string
}

/** Answers the commands of this machine. */
export function createAgentControl(deps: AgentControlDeps): Service {
  return createControlService({
    ...deps,
    socket: join(deps.stateDirectory, CONTROL_SOCKET),
    version: CONTROL_VERSION,
    program: `muster-agent ${AGENT_VERSION}`,
    maxQuestionBytes: MAX_QUESTION_BYTES,
    async answer(fields, client) {
      // Loaded for the first question: most agents are never asked, and each has this in memory from then on.
      const { answerQuestion } = await import('./answer-question.ts')
      try {
        return await answerQuestion(deps, fields, client)
      } catch (error) {
        if (!(error instanceof CodedError)) throw error
        throw new Refusal(`${error.code}`, error.message, error.hint)
      }
    },
  })
}
