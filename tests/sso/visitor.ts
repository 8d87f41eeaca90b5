import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import type { AcceptedReply, ProviderPurpose } from '@muster/protocol/wire/accounts/providers.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'

/** A minimal browser that keeps cookies, follows redirects and fills in a provider's forms. */
export interface Visitor {
  /** Calls the coordinator as the web app does. */
  readonly api: ApiClient
  /**
   * Signs in at a provider and follows the redirect back.
   *
   * @param change - modifies the URL to which the coordinator redirected
   * @returns the query string of the provider's callback URL
   */
  visit(provider: string, login: string, purpose?: ProviderPurpose, change?: (url: URL) => void): Promise<string>
  /** The same, then submits the reply to the coordinator. */
  signIn(provider: string, login: string, purpose?: ProviderPurpose): Promise<AcceptedReply>
}

const MOST_STEPS = 20

/** Opens such a browser, in which nobody is signed in. */
export function createVisitor(coordinatorUrl: string): Visitor {
  const browse = createCookieFetch(fetch, coordinatorUrl)
  const api = createApiClient({ baseUrl: coordinatorUrl, random: systemRandom, fetch: browse })

  const visit: Visitor['visit'] = async (provider, login, purpose = 'sign-in', change) => {
    const start = new URL((await api.providers.begin(provider, { purpose })).url)
    change?.(start)
    return passForms(start.href, `${coordinatorUrl}/signin/with/${provider}?`, login)
  }

  return {
    api,
    visit,
    async signIn(provider, login, purpose) {
      return await api.providers.accept(provider, { query: await visit(provider, login, purpose) })
    },
  }
}

/** Signs in at the provider, with cookies of its own, until it sends the browser back. */
async function passForms(start: string, back: string, login: string): Promise<string> {
  const cookies = new Map<string, string>()
  let address = start
  let form: URLSearchParams | undefined
  for (let step = 0; step < MOST_STEPS; step += 1) {
    if (address.startsWith(back)) return address.slice(back.length - 1)
    const response = await fetch(address, {
      redirect: 'manual',
      headers: { cookie: [...cookies].map((pair) => pair.join('=')).join('; ') },
      ...(form === undefined ? {} : { method: 'POST', body: form }),
    })
    for (const cookie of response.headers.getSetCookie()) {
      const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(cookie) ?? []
      cookies.set(name, value)
    }
    const page = await response.text()
    const location = response.headers.get('location')
    if (location === null && !page.includes('<form')) throw new Error(`${response.status} at ${address}: ${page}`)
    address = new URL(location ?? '', address).href
    form = location === null ? new URLSearchParams({ login, password: 'any' }) : undefined
  }
  throw new Error(`the provider goes on and on: ${address}`)
}
