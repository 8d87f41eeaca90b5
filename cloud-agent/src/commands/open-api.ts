import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { PROGRAM } from '../config/agent-version.ts'

/** Creates an unauthenticated client for the coordinator. */
export function openApi(baseUrl: string): ApiClient {
  return createApiClient({ baseUrl, fetch: createFetch(), random: systemRandom, userAgent: PROGRAM })
}
