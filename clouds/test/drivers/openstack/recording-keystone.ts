import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'
import { laptopWith } from '../laptop.ts'
import type { CredentialCase } from './credential-cases.ts'

const FEDERATION_PATH = '/v3/OS-FEDERATION/identity_providers/egi.eu/protocols/openid/auth'

/** Starts a Keystone with two regions that issues a token to everybody, and records the `auth` of each request. */
export async function startRecordingKeystone() {
  const requests: unknown[] = []
  const server = createServer(async (request, response) => {
    const reply = (status: number, body: unknown, token = 'scoped') =>
      response
        .writeHead(status, { 'content-type': 'application/json', 'x-subject-token': token })
        .end(JSON.stringify(body))
    const endpoints = ['One', 'Two'].flatMap((region) =>
      ['public', 'internal'].map((kind) => ({ region, interface: kind, url: `${url}/${region}/${kind}` })),
    )
    const catalog = ['compute', 'network', 'image'].map((type) => ({ type, endpoints }))
    const identity = { user: { id: 'u1', name: 'ada' }, project: { id: '77aa', name: 'hep' } }
    const token = { ...identity, methods: [], expires_at: '2999-01-01T00:00:00Z', catalog }
    if (request.method === 'GET') {
      return reply(200, { version: { id: 'v3.14', status: 'stable', links: [{ rel: 'self', href: `${url}/v3/` }] } })
    }
    if (request.url === FEDERATION_PATH) {
      return request.headers.authorization === 'Bearer hush' ? reply(201, { token }, 'federated') : reply(401, {})
    }
    if (request.url !== '/v3/auth/tokens') return reply(404, {})
    requests.push(((await json(request)) as { auth: unknown }).auth)
    return reply(201, { token })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, requests }
}

/** Sets up the files and variables of a case. Its openrc becomes `hep-openrc.sh`. */
export function laptopFor({ files, variables, openrc }: Omit<CredentialCase, 'title' | 'auth'>, url: string) {
  const withUrl = (texts: Readonly<Record<string, string>> = {}) =>
    Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, text.replaceAll('$KEYSTONE', url)]))
  return laptopWith(withUrl({ ...files, ...(openrc && { 'work/hep-openrc.sh': openrc }) }), withUrl(variables))
}
