import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'

/** A fake EC2 metadata service that requires tokens, as on every machine that Muster launches. */
export interface PlayedMetadata {
  readonly endpoint: string
  /** The readable entries, by path below `meta-data/`. */
  readonly entries: Map<string, string>
  /** Requests so far. */
  count(): number
  /** Invalidates all tokens issued so far. */
  endTokens(): void
  close(): Promise<void>
}

export async function startPlayedMetadata(): Promise<PlayedMetadata> {
  const entries = new Map<string, string>()
  let [requests, tokens] = [0, 1]
  const server = createServer(({ method, url = '', headers }, response) => {
    requests += 1
    const reply = (status: number, text = '') => void response.writeHead(status).end(text)
    const lifetime = Number(headers['x-aws-ec2-metadata-token-ttl-seconds'])
    if (method === 'PUT' && url === '/latest/api/token') {
      return lifetime >= 1 && lifetime <= 21_600 ? reply(200, `token-${tokens}`) : reply(400)
    }
    if (method !== 'GET') return reply(405)
    if (headers['x-aws-ec2-metadata-token'] !== `token-${tokens}`) return reply(401)
    const found = entries.get(url.replace('/latest/meta-data/', ''))
    return found === undefined ? reply(404) : reply(200, found)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    entries,
    count: () => requests,
    endTokens() {
      tokens += 1
    },
    async close() {
      server.close()
      server.closeAllConnections()
      await once(server, 'close')
    },
  }
}
