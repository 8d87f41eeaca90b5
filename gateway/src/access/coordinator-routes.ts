import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { GATEWAY_PORTS } from '@muster/clouds/cloud/infrastructure.ts'
import { splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import type { Fetch } from '@muster/protocol/api/requester.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import type { ScopedLogin } from '@muster/runtime/workstation/shared-login.ts'
import type { Computer, GatewayLogins, SshTarget } from '../deps.ts'
import { GatewayError } from '../gateway-error.ts'
import { listGatewayRecords } from './gateway-records.ts'
import { createGatewayLogins, openLogin } from './gateway-ssh.ts'

/**
 * Opens a `fetch` for coordinators. One on a gateway of this computer is reached through ssh, with one login for all
 * requests, which commands on that gateway can share. Disposing of it ends those logins.
 *
 * @param unsaved - gateways that this computer has no record of yet
 */
export function openCoordinatorRoutes(
  deps: Computer,
  unsaved: readonly SshTarget[] = [],
): { readonly fetch: Fetch; readonly logins: GatewayLogins } & Disposable {
  const logins = createGatewayLogins(deps)
  const usual = createFetch({ proxies: deps.environment.variables })
  const routes = new WeakMap<ScopedLogin, Fetch>()

  async function findGateway({ hostname, port }: URL): Promise<SshTarget | undefined> {
    // The commands that need a damaged record report it.
    const records = await listGatewayRecords(deps).catch(() => [])
    return [...unsaved, ...records].find(
      ({ addresses }) =>
        addresses?.public === hostname && (addresses.ports ?? GATEWAY_PORTS).coordinator === Number(port),
    )
  }

  return {
    async fetch(url, init) {
      const gateway = splitPinnedUrl(url) && (await findGateway(new URL(url)))
      if (gateway === undefined) return await usual(url, init)
      const tunnel = await openLogin(logins, gateway, init.signal)
      const port = (gateway.addresses?.ports ?? GATEWAY_PORTS).coordinator
      const route = routes.get(tunnel) ?? createFetch({ dial: dialThrough(tunnel, port) })
      routes.set(tunnel, route)
      return await route(url, init).catch((cause: unknown) => {
        // ssh closes a forwarded connection if nothing listens at its other end.
        if (!['ECONNRESET', 'EPIPE'].includes(systemCode(cause) ?? '')) throw cause
        throw new GatewayError('gateway-failed', 'its gateway has closed the connection', {
          cause,
          hint: 'Try again. If the coordinator has stopped, "muster up" restarts it.',
        })
      })
    },
    logins,
    [Symbol.dispose]: () => logins[Symbol.dispose](),
  }
}

/** Returns a function that connects to a port on a gateway's loopback. */
function dialThrough(tunnel: ScopedLogin, port: number): () => Promise<Socket> {
  const path = join(tunnel.folder, 'api')
  let forwarded: Promise<boolean> | undefined
  return async () => {
    forwarded ??= tunnel.forward(path, port)
    // It is aborted if the login has ended, which the connection reports.
    await forwarded.catch(() => undefined)
    const socket = connect(path)
    await once(socket, 'connect').catch((cause: unknown) => {
      // The login has just ended. A lost connection is retried, with a new login.
      throw Object.assign(new Error('the ssh connection has ended', { cause }), { code: 'ECONNRESET' })
    })
    return socket
  }
}
