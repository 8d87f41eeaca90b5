import type { ApiClient } from '@muster/protocol/api/client.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { openServer } from './server.ts'

/** The coordinator that this CLI is signed in to. */
export type Coordinator =
  | { readonly state: 'none' }
  | { readonly state: 'ready'; readonly server: string; readonly api: ApiClient; readonly login: string }
  | { readonly state: 'failed'; readonly server: string; readonly reason: string }

/** A lost gateway drops packets, so the usual timeout would keep the user waiting. */
const PROBE_TIMEOUT_MS = 10_000

/** Finds out whether there is a coordinator, and whether it responds and accepts the token. */
export async function probeCoordinator(deps: CliDeps): Promise<Coordinator> {
  const api = await openServer(deps).catch((error: unknown) => {
    if (error instanceof CliError && error.code === 'no-server') return undefined
    throw error
  })
  if (api === undefined) return { state: 'none' }
  const limit = timeoutSignal(deps.clock, PROBE_TIMEOUT_MS, deps.signal)
  try {
    const { account } = await api.accounts.session({ signal: limit.signal })
    return { state: 'ready', server: api.baseUrl, api, login: account.login }
  } catch (error) {
    deps.signal.throwIfAborted()
    if (!(error instanceof CodedError || limit.signal.aborted)) throw error
    const reason = error instanceof CodedError && !limit.signal.aborted ? error.message : 'it does not respond'
    return { state: 'failed', server: api.baseUrl, reason }
  } finally {
    limit.cancel()
  }
}
