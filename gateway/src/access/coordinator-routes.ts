import { GATEWAY_PORTS } from '@muster/clouds/cloud/infrastructure.ts'
import { splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import type { Fetch } from '@muster/protocol/api/requester.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import type { Computer } from '../deps.ts'
import { listGatewayRecords } from './gateway-records.ts'
import { connectOverSsh, usesJumpHost } from './gateway-ssh.ts'

/**
 * Opens a `fetch` for coordinators. If the user's ssh configuration reaches a gateway through a jump host, requests to its
 * coordinator go through ssh too. Disposing of it ends those connections.
 */
export function openCoordinatorRoutes(computer: Computer): { readonly fetch: Fetch } & Disposable {
  const closed = new AbortController()
  // Not the caller's signal: a command may still send requests after Ctrl-C.
  const deps = { ...computer, signal: closed.signal }
  const usual = createFetch({ proxies: deps.environment.variables })
  const routes = new Map<string, Promise<Fetch>>()

  async function findGateway({ hostname, port }: URL) {
    // The commands that need a damaged record report it.
    const records = await listGatewayRecords(deps).catch(() => [])
    return records.find(
      ({ addresses }) =>
        addresses?.public === hostname && (addresses.ports ?? GATEWAY_PORTS).coordinator === Number(port),
    )
  }

  async function chooseRoute(url: URL): Promise<Fetch> {
    const gateway = await findGateway(url)
    // `up` may be about to create it.
    if (gateway === undefined) routes.delete(url.host)
    if (gateway === undefined || !(await usesJumpHost(deps, gateway))) return usual
    // A rebuild changes the host keys in the record.
    return createFetch({ dial: async ({ port }) => connectOverSsh(deps, (await findGateway(url)) ?? gateway, port) })
  }

  return {
    async fetch(url, init) {
      if (splitPinnedUrl(url) === undefined) return await usual(url, init)
      const target = new URL(url)
      const route = routes.get(target.host) ?? chooseRoute(target)
      routes.set(target.host, route)
      return await (await route)(url, init)
    },
    [Symbol.dispose]: () => closed.abort(),
  }
}
