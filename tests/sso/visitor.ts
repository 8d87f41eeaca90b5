import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import type { AcceptedReply, ProviderPurpose } from '@muster/protocol/wire/accounts/providers.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'

/** A browser without pages: it keeps cookies, follows where it is sent, and fills in the forms of a provider. */
export interface Visitor {
  /** Asks the coordinator, as its pages do. */
  readonly api: ApiClient
  /**
   * Goes to a provider as somebody and comes back.
   *
   * @param change - alters the address to which the coordinator has sent it
   * @returns the query of the address to which the provider has sent it back
   */
  visit(provider: string, login: string, purpose?: ProviderPurpose, change?: (url: URL) => void): Promise<string>
  /** The same, and hands the reply in. */
  signIn(provider: string, login: string, purpose?: ProviderPurpose): Promise<AcceptedReply>
}

const MOST_STEPS = 20

/** Opens such a browser, in which nobody is signed in. */
export function createVisitor(coordinatorUrl: string): Visitor {
  const browse = createCookieFetch(fetch, coordinatorUrl)
  const api = createApiClient({ baseUrl: coordinatorUrl, random: systemRandom, fetch: browse })

  const visit: Visitor['visit'] = async (provider, login, purpose = 'sign-in', change) => {
    const start = new URL(await api.providers.begin(provider, purpose))
    change?.(start)
    return passForms(start.href, `${coordinatorUrl}/signin/with/${provider}?`, login)
  }

  return {
    api,
    visit,
    async signIn(provider, login, purpose) {
      return await api.providers.accept(provider, await visit(provider, login, purpose))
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
