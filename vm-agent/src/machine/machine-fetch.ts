import { readFileSync } from 'node:fs'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import { proxyFor } from '@muster/runtime/http/proxy.ts'
import { parseProxyVariables } from '../apply/packages/proxy.ts'

/**
 * Creates the `fetch` for the coordinator, which also knows the proxy of /etc/environment. That proxy may be meant for
 * the internet only, and a context may have written it, so after a failure the next request takes the other route.
 */
export function createMachineFetch(path = '/etc/environment'): ReturnType<typeof createFetch> {
  const fromFile = parseProxyVariables(readIfPossible(path))
  if (Object.keys(fromFile).length === 0) return createFetch()
  const proxied = createFetch({ proxies: fromFile })
  const plain = createFetch()
  let [route, working]: [typeof plain, typeof plain | undefined] = [proxied, undefined]
  return async (url, init) => {
    // The agent's own variables override the file.
    if (proxyFor(url) !== undefined) return plain(url, init)
    const taken = route
    const other = taken === proxied ? plain : proxied
    try {
      const response = await taken(url, init)
      if (response.ok) working = taken
      // A proxy refuses a plain HTTP request with a response of its own.
      else if (working !== taken && PROXY_ERRORS.includes(response.status)) route = other
      return response
    } catch (error) {
      // A caller that cancels a long poll says nothing about a route that works.
      if (working !== taken || init.signal?.aborted !== true) route = other
      throw error
    }
  }
}

const PROXY_ERRORS = [403, 407, 502, 503, 504]

function readIfPossible(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
