import { hash } from 'node:crypto'
import { on, once } from 'node:events'
import { rm } from 'node:fs/promises'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { GATEWAY_COORDINATOR_PORT } from '@muster/clouds/cloud/gateway-setup.ts'
import { admitClient } from '@muster/clusters/devices/sync-clusters.ts'
import { gatewaysFolder } from '@muster/gateway/access/gateway-records.ts'
import { openTunnel } from '@muster/gateway/access/gateway-ssh.ts'
import type { SshTarget } from '@muster/gateway/deps.ts'
import { approveOnGateway } from '@muster/gateway/gateway-session.ts'
import { coordinatorIdentity } from '@muster/protocol/api/pinned-url.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { openSecretUrl, pathForBrowser } from '@muster/runtime/workstation/platform.ts'
import type { ScopedLogin } from '@muster/runtime/workstation/shared-login.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import { reportSync, signingOptions } from '../auth/report-sync.ts'
import { openServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { backUpChanges } from './back-up-changes.ts'
import { gatewayDeps } from './gateway-deps.ts'

/** The options of `muster open`. */
export interface PagesOptions {
  readonly browser: boolean
  readonly localPort?: number
}

/** Below the ports that systems assign to outgoing connections. */
const LOCAL_PORTS = { first: 20_000, count: 10_000 } as const

/**
 * Shows the pages of a gateway's coordinator through an ssh tunnel, until `deps.signal` aborts. A coordinator on this
 * computer needs no tunnel, so then it returns once the browser is signed in.
 *
 * The browser gets an approved device code, which signs it in. It then redirects to a loopback port of this process
 * with its public keys, so that no secret key is ever in a URL.
 *
 * @throws the signal's reason; {GatewayError} the tunnel has ended; {CliError} usage - the port is in use
 */
export async function servePages(deps: CliDeps, gateway: SshTarget, options: PagesOptions): Promise<void> {
  const { terminal } = deps
  const api = await openServer(deps)
  const client = await openOwnerClient(deps, api)
  client.requireAdmitted()
  const { account } = await api.accounts.session({ signal: deps.signal })
  const port = options.localPort ?? defaultPort(api.baseUrl)
  // Not 127.0.0.1: cookies ignore ports, so the session would also be sent to `muster notebook`.
  const origin = `http://localhost:${port}`
  const page = await pathForBrowser(deps.environment, join(gatewaysFolder(deps), `open-${port}.html`))
  const finished = new AbortController()
  const scoped = { ...deps, signal: AbortSignal.any([deps.signal, finished.signal]) }
  const callback = createServer()

  async function signInBrowser(): Promise<void> {
    const code = await approveOnGateway(gatewayDeps(scoped), gateway, api, account.login)
    await once(callback.listen(0, '127.0.0.1'), 'listening')
    const url = `${origin}/signin/cli#code=${encodeURIComponent(code.reveal())}&port=${(callback.address() as AddressInfo).port}`
    terminal.report(`This link signs you in, once: ${url}`, { url })
    terminal.note(`The pages stay at ${origin} until you press Ctrl-C.`)
    await Promise.all([
      linkBrowser(scoped, client, callback, code, origin),
      options.browser && openSecretUrl(deps.environment, url, page),
    ])
  }

  let backups: Promise<void> | undefined
  try {
    const { closed } = await forwardPages(scoped, gateway, port)
    backups = backUpChanges(scoped, api, gateway.id)
    await Promise.all([closed, signInBrowser()])
  } finally {
    finished.abort()
    callback.close().closeAllConnections()
    await rm(page, { force: true })
    await backups
  }
}

/** A browser stores its keys by origin, so each coordinator needs a port of its own that does not change. */
function defaultPort(server: string): number {
  return LOCAL_PORTS.first + (hash('sha256', coordinatorIdentity(server), 'buffer').readUInt32BE() % LOCAL_PORTS.count)
}

/** Waits for the one browser that knows `code`, links it if it sends its keys, and redirects it to `origin`. */
async function linkBrowser(deps: CliDeps, client: OwnerClient, callback: Server, code: Secret, origin: string) {
  for await (const event of on(callback, 'request', { signal: deps.signal })) {
    const [request, response] = event as [IncomingMessage, ServerResponse]
    const query = URL.parse(request.url ?? '', origin)?.searchParams
    // Digests are compared, so that the time taken reveals nothing about the code.
    if (hash('sha256', query?.get('code') ?? '') !== hash('sha256', code.reveal())) {
      response.writeHead(403).end()
      continue
    }
    callback.close()
    const link = query?.get('client')
    if (link) {
      const browser = decodeLink(link)
      reportSync(deps, await admitClient(client, browser, signingOptions(deps)))
      deps.terminal.note(`Linked "${printable(browser.name)}" to your account.`)
    }
    response.writeHead(303, { location: origin, connection: 'close' }).end()
    if (!response.closed) await once(response, 'close', { signal: deps.signal })
    return
  }
}

/** Forwards a port of this computer's loopback to the pages. @throws {CliError} usage - it is in use; {GatewayError} */
async function forwardPages(deps: CliDeps, gateway: SshTarget, port: number): Promise<ScopedLogin> {
  const tunnel = await openTunnel(deps, gateway)
  const hasIpv6 = Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === '::1'))
  // One by one, because ssh accepts a port of `localhost` that another program has in one address family.
  for (const host of hasIpv6 ? ['127.0.0.1', '[::1]'] : ['127.0.0.1']) {
    if (await tunnel.forward(`${host}:${port}`, GATEWAY_COORDINATOR_PORT)) continue
    throw new CliError('usage', `Port ${port} of this computer is in use`, {
      hint: 'If "muster open" is already running, stop it first. Otherwise, choose another port with --local-port.',
    })
  }
  return tunnel
}
