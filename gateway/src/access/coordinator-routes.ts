import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { GATEWAY_PORTS } from '@muster/clouds/cloud/infrastructure.ts'
import { splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import type { Fetch } from '@muster/protocol/api/requester.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import type { Computer } from '../deps.ts'
import { GatewayError } from '../gateway-error.ts'
import { listGatewayRecords } from './gateway-records.ts'
import { openTunnel, type SshTarget } from './gateway-ssh.ts'

/**
 * Opens a `fetch` for coordinators. One on a gateway of this computer is reached through ssh, with one login for all
 * requests. Disposing of it ends those connections.
 *
 * @param unsaved - gateways that this computer has no record of yet
 */
export function openCoordinatorRoutes(
  computer: Computer,
  unsaved: readonly SshTarget[] = [],
): { readonly fetch: Fetch } & Disposable {
  const closed = new AbortController()
  // Not the caller's signal: a command may still send requests after Ctrl-C.
  const deps = { ...computer, signal: closed.signal }
  const usual = createFetch({ proxies: deps.environment.variables })
  const routes = new Map<string, Fetch>()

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
      // A rebuild changes the record, and leaves the earlier connection hanging.
      const key = JSON.stringify({ ...gateway, server: undefined, version: undefined })
      const route = routes.get(key) ?? createFetch({ dial: dialThrough(deps, gateway) })
      routes.set(key, route)
      return await route(url, init).catch((cause: unknown) => {
        // ssh closes a forwarded connection if nothing listens at its other end.
        if (!['ECONNRESET', 'EPIPE'].includes(systemCode(cause) ?? '')) throw cause
        throw new GatewayError('gateway-failed', 'its gateway has closed the connection', {
          cause,
          hint: 'Try again. If the coordinator has stopped, "muster up" restarts it.',
        })
      })
    },
    [Symbol.dispose]: () => closed.abort(),
  }
}

/** Returns a function that connects to a gateway's coordinator. It logs in again if the last login has ended. */
function dialThrough(deps: Computer, gateway: SshTarget): () => Promise<Socket> {
  let current: Promise<string> | undefined

  async function listen(): Promise<string> {
    const tunnel = await openTunnel(deps, gateway)
    const path = join(tunnel.folder, 'api')
    await tunnel.forward(path, (gateway.addresses?.ports ?? GATEWAY_PORTS).coordinator)
    return path
  }

  return async function dial(): Promise<Socket> {
    const isReused = current !== undefined
    const attempt = current ?? listen()
    current = attempt
    let socket: Socket | undefined
    try {
      socket = connect(await attempt)
      await once(socket, 'connect')
      return socket
    } catch (error) {
      if (current === attempt) current = undefined
      if (isReused && socket !== undefined) return await dial()
      throw error
    }
  }
}
