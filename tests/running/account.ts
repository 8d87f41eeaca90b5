import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import type { Fetch } from '@muster/protocol/api/requester.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'

/** A person with an account and a session. */
export interface Person {
  readonly login: string
  readonly password: string
  /** Value for a `cookie` header. */
  readonly cookie: string
  /** Sends requests with this session, as the web app would. */
  readonly fetch: Fetch
  readonly api: ApiClient
}

/** Makes an account through the API and keeps its session. */
export async function signUp(url: string, login = 'alice', password = 'a long enough password'): Promise<Person> {
  let cookie = ''
  const fetchFirst: Fetch = async (target, init) => {
    const response = await fetch(target, init)
    cookie ||= response.headers
      .getSetCookie()
      .map((one) => one.split(';', 1)[0])
      .join('; ')
    return response
  }
  const fetchWithCookie = createCookieFetch(fetchFirst, new URL(url).origin)
  const api = createApiClient({ baseUrl: url, fetch: fetchWithCookie, random: systemRandom })
  await api.accounts.signUp({ login, password })
  return { login, password, cookie, fetch: fetchWithCookie, api }
}
