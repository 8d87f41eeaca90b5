import { join } from 'node:path'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { ControlError, Refusal } from '@muster/runtime/control/control-error.ts'
import { requestDaemon } from '@muster/runtime/control/request-daemon.ts'
import { readHolder } from '@muster/runtime/lifecycle/state-lock.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { RUN_LOCK } from '../agent/run-lock.ts'
import { AGENT_VERSION } from '../machine/agent-version.ts'
import { AgentConnectionError, RefusedError } from './control-errors.ts'
import { CONTROL_SOCKET, CONTROL_VERSION } from './control-service.ts'
import { type ControlRequest, decodeResponse, isLastResponse, type ResponseTo } from './messages.ts'

/** Identifies an agent by its state directory, since a host may run several. */
export interface AgentLocation {
  readonly stateDirectory: string
}

/** How long to retry connecting. An agent that is starting or stopping briefly does not listen. */
const CONNECT_TIMEOUT_MS = 5_000
const RETRY_MS = 100

/** Returns the process ID of the agent that uses a state directory; undefined if none is running. */
export async function runningAgent({ stateDirectory }: AgentLocation): Promise<number | undefined> {
  return (await readHolder(join(stateDirectory, RUN_LOCK)))?.pid
}

/**
 * Sends one request to the local agent and yields the response messages.
 * @param now - stops waiting for a canceled apply; the agent still rolls it back
 * @throws {AgentConnectionError} see its codes; {RefusedError} with the agent's error code; the signal's reason when aborted
 */
export async function* requestAgent<Q extends ControlRequest>(
  location: AgentLocation,
  request: Q,
  signal: AbortSignal,
  now: AbortSignal = new AbortController().signal,
): AsyncGenerator<ResponseTo<Q['command']>, void, undefined> {
  const command: Q['command'] = request.command
  const options = {
    socket: join(location.stateDirectory, CONTROL_SOCKET),
    version: CONTROL_VERSION,
    decode: (message: Parameters<typeof decodeResponse>[1]) => decodeResponse(command, message),
    isLast: (response: ResponseTo<Q['command']>) => isLastResponse(request, response),
    // Keep reading after canceling an apply: its last message reports the rollback.
    ...(request.command === 'apply' && !request.isDryRun ? { signal: now, stop: signal } : { signal }),
  }
  const start = systemClock.monotonic()
  for (;;) {
    try {
      return yield* requestDaemon(request, options)
    } catch (error) {
      const isAbsent = error instanceof ControlError && error.code === 'no-daemon'
      const pid = isAbsent ? await runningAgent(location) : undefined
      if (pid === undefined || systemClock.monotonic() - start > stretched(systemClock, CONNECT_TIMEOUT_MS))
        throw toError(error, pid)
    }
    await systemClock.sleep(RETRY_MS, signal)
  }
}

/** @param pid - the agent's process, if it is running but not listening */
function toError(cause: unknown, pid: number | undefined): unknown {
  if (cause instanceof Refusal) {
    const { code, message, hint } = cause
    return new RefusedError(code, message, { cause, ...(hint === undefined ? {} : { hint }) })
  }
  if (!(cause instanceof ControlError)) return cause
  switch (cause.code) {
    case 'no-daemon':
      return pid === undefined ? noAgent(cause) : notReady(pid, cause)
    case 'cut-off':
      return new AgentConnectionError('no-agent', 'the agent has stopped', {
        cause,
        hint: 'Try again when it is running.',
      })
    case 'other-version':
      return new AgentConnectionError(
        'other-version',
        `the agent's version differs from this command's: ${cause.message}`,
        {
          cause,
          hint: `This command is ${AGENT_VERSION}. Restart the agent: systemctl restart muster-agent`,
        },
      )
    case 'not-permitted':
      return new AgentConnectionError('not-permitted', 'only the user that runs the agent can connect to it', {
        cause,
        hint: "Run this as the agent's user, usually root.",
      })
    case 'busy':
      return new AgentConnectionError('busy', cause.message, { cause, hint: 'Try again in a moment.' })
  }
}

function noAgent(cause: unknown): AgentConnectionError {
  return new AgentConnectionError('no-agent', 'the agent is not running on this machine', {
    cause,
    hint: 'Start it with "systemctl start muster-agent" or "muster-agent run". For an agent in a tree, pass --root.',
  })
}

function notReady(pid: number, cause: unknown): AgentConnectionError {
  return new AgentConnectionError('not-ready', `the agent (process ${pid}) is not listening on its control socket`, {
    cause,
    hint: 'Try again in a moment. If the problem persists, run "systemctl restart muster-agent".',
  })
}
