import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { DEFAULT_TIMEOUT_MS } from '@muster/protocol/api/requester.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { PROGRAM } from '../config/agent-version.ts'

/** Creates an unauthenticated client for the coordinator. */
export function openApi(baseUrl: string): ApiClient {
  const timeoutMs = stretched(systemClock, DEFAULT_TIMEOUT_MS)
  return createApiClient({ baseUrl, fetch: createFetch(), random: systemRandom, userAgent: PROGRAM, timeoutMs })
}
