import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import type { AgentExchangeResponse } from '@muster/protocol/wire/clusters/cloud-agents.ts'

/** Stands between a cloud agent and the coordinator, and can answer in the coordinator's name. */
export interface HostileRelay extends AsyncDisposable {
  readonly url: string
  /** Sends this as the response to the agent's current or next exchange. */
  inject(response: Partial<AgentExchangeResponse>): void
}

/** Starts a relay to a coordinator on a free loopback port. */
export async function startHostileRelay(coordinatorUrl: string): Promise<HostileRelay> {
  let injection = Promise.withResolvers<Partial<AgentExchangeResponse>>()
  const server = createServer(async (incoming, outgoing) => {
    const closed = new AbortController()
    outgoing.on('close', () => closed.abort())
    try {
      const { method = 'GET', url = '' } = incoming
      const { authorization = '', 'content-type': type = 'application/json' } = incoming.headers
      const body = method === 'GET' ? null : await buffer(incoming)
      const headers = { authorization, 'content-type': type }
      const honest = fetch(coordinatorUrl + url, { method, headers, body, signal: closed.signal })
      honest.catch(() => undefined)
      const response = await Promise.race([honest, ...(url.endsWith('/exchange') ? [injection.promise] : [])])
      if (response instanceof Response) {
        outgoing.writeHead(response.status, { 'content-type': response.headers.get('content-type') ?? type })
        outgoing.end(await response.text())
        return
      }
      injection = Promise.withResolvers()
      outgoing.writeHead(200, { 'content-type': 'application/json' })
      outgoing.end(JSON.stringify({ isEnabled: true, deployments: [], ended: [], ...response }))
    } catch {
      outgoing.destroy()
    }
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    inject: (response) => injection.resolve(response),
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}
