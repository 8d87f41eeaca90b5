import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { hasBrokenPin } from '@muster/protocol/api/pinned-url.ts'
import { DEFAULT_TIMEOUT_MS, type Fetch } from '@muster/protocol/api/requester.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { parseBaseUrl } from '@muster/runtime/http/base-url.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { version } from '../version.ts'
import { loadCredentials } from './credentials.ts'

/** User-Agent header sent to the coordinator. */
const USER_AGENT = `muster/${version}`

/**
 * Normalizes a coordinator URL. The scheme defaults to https (http for loopback), and a path prefix is kept.
 *
 * @throws {CliError} usage - the URL is invalid
 */
export function decodeServer(input: string): string {
  const typed = input.trim()
  const scheme = /^(localhost|127\.\d+\.\d+\.\d+|\[::1\])(:|\/|$)/.test(typed) ? 'http' : 'https'
  const url = parseBaseUrl(/^[a-z][a-z0-9+.-]*:\/\//i.test(typed) ? typed : `${scheme}://${typed}`)
  if (url === undefined) {
    throw new CliError('usage', `"${input}" is not a valid coordinator URL`, {
      hint: 'Use a URL such as https://muster.example.org.',
    })
  }
  if (hasBrokenPin(url)) {
    throw new CliError('usage', `"${input}" is not a valid pinned URL`, {
      hint: 'Copy the whole URL from "muster whoami". It starts with https:// and ends with a pin of 43 characters.',
    })
  }
  return url.origin + url.pathname.replace(/\/+$/, '')
}

/** Whether the URL is plain HTTP to a non-loopback host. */
export function isUnencrypted(server: string): boolean {
  const { protocol, hostname } = new URL(server)
  return protocol === 'http:' && !/^(localhost|127\.|\[::1\])/.test(hostname)
}

/**
 * Resolves the coordinator URL from --server, MUSTER_SERVER or the last sign-in, in that order.
 *
 * @throws {CliError} no-server
 */
export async function findServer(deps: CliDeps): Promise<string> {
  const named = deps.server ?? deps.environment.server
  if (named !== undefined) return decodeServer(named)
  const { server } = await loadCredentials(deps.environment.configFolder)
  if (server !== undefined) return server
  throw new CliError('no-server', 'No coordinator is configured', {
    hint: 'Sign in with "muster login --server URL", or set MUSTER_SERVER.',
  })
}

/** Creates an API client, which is anonymous unless a token is given. */
export function connect(deps: CliDeps, server: string, token?: Secret): ApiClient {
  let hasWarned = false
  const onSlow = () => {
    if (!hasWarned)
      deps.terminal.note(`Still waiting for the coordinator at ${new URL(server).host}. Press Ctrl-C to cancel.`)
    hasWarned = true
  }
  const { fetch, random } = deps
  const timeoutMs = stretched(deps.clock, DEFAULT_TIMEOUT_MS)
  return createApiClient({ baseUrl: server, fetch, random, token, userAgent: USER_AGENT, onSlow, timeoutMs })
}

/**
 * Creates an API client that authenticates with MUSTER_TOKEN or the stored token.
 *
 * @throws {CliError} no-server, not-signed-in
 */
export async function openServer(deps: CliDeps): Promise<ApiClient> {
  const server = await findServer(deps)
  const stored = await loadCredentials(deps.environment.configFolder)
  if (deps.environment.token !== undefined) return connect(deps, server, new Secret(deps.environment.token))
  const token = stored.signIns[server]?.token
  if (token !== undefined)
    return connect({ ...deps, fetch: renewingFetch(deps, server, token) }, server, new Secret(token))
  throw new CliError('not-signed-in', `You are not signed in to ${server}`, {
    hint: `Run: muster login --server ${server}`,
  })
}

/** Replaces a stored token that a gateway's coordinator rejects. Removing a device ends the tokens of all the others. */
function renewingFetch(deps: CliDeps, server: string, first: string): Fetch {
  let renewed: Promise<string | undefined> | undefined
  return async (url, init) => {
    if (init.headers['authorization'] !== `Bearer ${first}`) return await deps.fetch(url, init)
    const send = (token = first) =>
      deps.fetch(url, { ...init, headers: { ...init.headers, authorization: `Bearer ${token}` } })
    if (renewed !== undefined) return await send(await renewed)
    const response = await send()
    if (response.status !== 401) return response
    renewed ??= deps.replaceRejectedToken?.(deps, server, first)
    const token = await renewed
    if (token === undefined) return response
    await response.body?.cancel()
    return await send(token)
  }
}

type Account = Awaited<ReturnType<ApiClient['accounts']['session']>>['account']
const accounts = new WeakMap<ApiClient, Account>()

/** Returns the account of a client's token. That never changes, so only the first call costs a round trip. */
export async function accountOf(api: ApiClient, signal: AbortSignal): Promise<Pick<Account, 'id' | 'login'>> {
  const account = accounts.get(api) ?? (await api.accounts.session({ signal })).account
  accounts.set(api, account)
  return account
}
