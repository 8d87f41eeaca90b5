import { createApiClient } from '@muster/protocol/api/client.ts'
import { browserRandom } from './browser-random.ts'

/** API client for the coordinator that served this page, authenticated by the session cookie. */
export const api = createApiClient({
  baseUrl: window.location.origin,
  fetch: (url, init) => window.fetch(url, init),
  random: browserRandom,
})
