import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createApiClient } from '@muster/protocol/api/client.ts'
import { encodeClientKey } from '@muster/protocol/orders/client-key.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import type { DemoAccount } from './account.ts'

/** A secret URL that signs a browser in to the demo's account, and lets it sign changes. */
export interface SignInLink extends Disposable {
  readonly url: string
}

/** Next to the coordinator's default port, so that both are easy to forward. */
const PREFERRED_PORT = 8081

/**
 * Serves the link on loopback. Unlike that of `muster open`, it fits on one line, and works for as long as the demo
 * runs. Cookies ignore ports, so this server can pass on a session of the coordinator.
 */
export async function serveSignInLink(account: DemoAccount): Promise<SignInLink> {
  const path = `/${randomBytes(16).toString('hex')}`
  const key = encodeClientKey({ accountId: account.client.accountId, party: account.keys.party })
  const server = createServer(async (request, response) => {
    // Digests are compared, so that the time taken reveals nothing about the secret.
    if (hash('sha256', request.url ?? '') !== hash('sha256', path)) {
      response
        .writeHead(403, { 'content-type': 'text/plain' })
        .end('Use the whole link that "npm start" printed last.\n')
      return
    }
    // If the user has changed the password, she gets the sign-in page.
    const cookies = await startSession(account, request.headers['user-agent'] ?? '').catch(() => [])
    const location = `${account.api.baseUrl}/#key=${key.reveal()}`
    response.writeHead(303, { location, 'set-cookie': cookies, 'cache-control': 'no-store' }).end()
  })
  const listen = (port: number) => once(server.listen(port, '127.0.0.1'), 'listening')
  await listen(PREFERRED_PORT).catch(() => listen(0))
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
}

/** @returns the session's Set-Cookie headers */
async function startSession({ api, login, password }: DemoAccount, userAgent: string): Promise<string[]> {
  const { baseUrl } = api
  let cookies: string[] = []
  const browser = createApiClient({
    baseUrl,
    random: systemRandom,
    async fetch(url, init) {
      const response = await fetch(url, {
        ...init,
        headers: { ...init.headers, origin: baseUrl, 'user-agent': userAgent },
      })
      cookies = response.headers.getSetCookie()
      return response
    },
  })
  await browser.accounts.signIn({ login, password: password.reveal() })
  return cookies
}
