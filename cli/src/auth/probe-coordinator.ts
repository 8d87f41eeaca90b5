import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { accountOf, findServer, openServer } from './server.ts'

/** The coordinator that this CLI is signed in to. */
export type Coordinator =
  | { readonly state: 'none' }
  | { readonly state: 'ready'; readonly server: string; readonly api: ApiClient; readonly login: string }
  | {
      readonly state: 'failed'
      readonly server: string
      readonly reason: string
      /** Whether the token is missing or rejected. Otherwise the coordinator cannot be reached. */
      readonly isSignedOut: boolean
      /** Undefined after a timeout. */
      readonly error: CodedError<string> | undefined
    }

/** A lost gateway drops packets, so the usual timeout would keep the user waiting. */
const PROBE_TIMEOUT_MS = 10_000
/** How long a coordinator gets when it is probed again, because a busy one is not a lost one. */
const RETRY_TIMEOUT_MS = 45_000

/** Finds out whether there is a coordinator, and whether it responds and accepts the token. Retries after a timeout. */
export async function probeCoordinator(deps: CliDeps): Promise<Coordinator> {
  const coordinator = await probeCoordinatorOnce(deps)
  if (!hasTimedOut(coordinator)) return coordinator
  deps.terminal.note('The coordinator is slow to respond. Trying once more.')
  return await probeCoordinatorOnce(deps, RETRY_TIMEOUT_MS)
}

/** Like `probeCoordinator`, for callers that handle a timeout themselves. */
export async function probeCoordinatorOnce(deps: CliDeps, timeoutMs = PROBE_TIMEOUT_MS): Promise<Coordinator> {
  const server = await findServer(deps).catch((error: unknown) => {
    if (error instanceof CliError && error.code === 'no-server') return undefined
    throw error
  })
  if (server === undefined) return { state: 'none' }
  const limit = timeoutSignal(deps.clock, timeoutMs, deps.signal)
  try {
    const api = await openServer(deps)
    const account = await accountOf(api, limit.signal)
    return { state: 'ready', server: api.baseUrl, api, login: account.login }
  } catch (error) {
    deps.signal.throwIfAborted()
    if (!(error instanceof CodedError || limit.signal.aborted)) throw error
    const failure = error instanceof CodedError && !limit.signal.aborted ? error : undefined
    const isSignedOut = failure instanceof ApiError ? failure.status === 401 : failure?.code === 'not-signed-in'
    return { state: 'failed', server, reason: failure?.message ?? 'it does not respond', isSignedOut, error: failure }
  } finally {
    limit.cancel()
  }
}

/** Whether the probe got no response in time, so that the coordinator or the network may only be slow. */
export function hasTimedOut(coordinator: Coordinator): boolean {
  return coordinator.state === 'failed' && coordinator.error === undefined
}

/** The error for a command that cannot do without a coordinator that has failed. */
export function coordinatorError({ server, error }: Extract<Coordinator, { state: 'failed' }>): CodedError<string> {
  return (
    error ?? new CliError('agent-silent', `The coordinator ${server} does not respond`, { hint: 'Try again later.' })
  )
}
