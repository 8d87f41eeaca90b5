import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { PROGRAM } from '../agent/agent-version.ts'

/** A coordinator, asked without a token. */
export function openApi(baseUrl: string): ApiClient {
  return createApiClient({ baseUrl, fetch: createFetch(), random: systemRandom, userAgent: PROGRAM })
}
