import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { type ServingChild, startServing, testFolder } from './child.ts'
import { makeSmallDisk, type SmallDisk } from './small-disk.ts'
import { drawAgent, machinesOf, REPORT, workers } from './test-cloud.ts'
import { deploy, endDeployment, type Signatory } from './test-signing.ts'

const CREDENTIALS = { login: 'alice', password: 'correct horse battery' }

interface Reply {
  readonly status: number
  readonly body: Readonly<Record<string, unknown>>
  readonly headers: Headers
}

async function call(server: ServingChild, method: string, path: string, options: CallOptions = {}): Promise<Reply> {
  const response = await fetch(server.origin + path, {
    method,
    headers: {
      origin: server.origin,
      ...(options.body === undefined ? {} : { 'content-type': 'application/json' }),
      ...options.headers,
    },
    ...(options.body === undefined ? {} : { body: JSON.stringify(options.body) }),
  })
  const text = await response.text()
  return { status: response.status, body: text === '' ? {} : JSON.parse(text), headers: response.headers }
}

interface CallOptions {
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string>>
}

async function enter(server: ServingChild, path: string): Promise<string> {
  const { status, headers } = await call(server, 'POST', path, { body: CREDENTIALS })
  expect(status).toBe(201)
  return headers.get('set-cookie')?.split(';')[0] ?? ''
}

const store = (server: ServingChild, cookie: string, name: string, size: number) =>
  call(server, 'POST', '/api/v2/contexts', {
    body: { name, format: 'plain', body: 'x'.repeat(size) },
    headers: { cookie, 'idempotency-key': name },
  })

/** Fills the disk up to the reserve. @returns the contexts that were stored */
async function fill(server: ServingChild, cookie: string): Promise<readonly Reply[]> {
  const made: Reply[] = []
  for (const size of [1_000_000, 10_000, 1]) {
    for (let count = 0; count < 100; count += 1) {
      const reply = await store(server, cookie, `${size}-${count}`, size)
      if (reply.status === 201) {
        made.push(reply)
        continue
      }
      expect([reply.status, reply.body['code']]).toEqual([507, 'storage-full'])
      break
    }
  }
  return made
}

async function remove(server: ServingChild, cookie: string, context: Reply | undefined): Promise<number> {
  const headers = { cookie, 'if-match': context?.headers.get('etag') ?? '' }
  return (await call(server, 'DELETE', `/api/v2/contexts/${context?.body['id']}`, { headers })).status
}

/** Simulates other programs filling the disk completely. */
async function fillByOthers({ view }: SmallDisk): Promise<void> {
  const writing = writeFile(join(view, 'others'), new Uint8Array(64 * 1024 * 1024))
  await expect(writing).rejects.toMatchObject({ code: 'ENOSPC' })
}

/** Deploys a cluster with one worker in this user's cloud. @returns a function that sends the cloud agent's report */
async function deployWorker(server: ServingChild, cookie: string) {
  const headers = (key: string) => ({ cookie, 'idempotency-key': key })
  const cloud = await call(server, 'POST', '/api/v2/clouds', { body: { name: 'north' }, headers: headers('cloud') })
  const { keys } = await drawAgent()
  const enrollment = { authorization: `Bearer ${cloud.body['token']}` }
  const agent = await call(server, 'POST', '/api/v2/clouds/enroll', { body: keys, headers: enrollment })
  const definition = {
    name: 'farm',
    services: [{ name: 'worker', kind: 'scalable', max: 10 }],
    clouds: [{ name: 'north', agents: [{ peer: keys.peer, addresses: ['/ip4/192.0.2.1/tcp/4001'] }] }],
  }
  const cluster = await call(server, 'POST', '/api/v2/clusters', { body: definition, headers: headers('cluster') })
  const id = String(cluster.body['id'])
  const path = `/api/v2/clusters/${id}/deployment`
  const { body: session } = await call(server, 'GET', '/api/v2/session', { headers: { cookie } })
  const alice: Signatory = {
    id: (session['account'] as { id: string }).id,
    async call(method, at, options) {
      const { status, body } = await call(server, method, at, { ...options, headers: { cookie } })
      return { status, headers: {}, text: JSON.stringify(body), json: body }
    },
  }
  expect((await deploy(alice, id, { machines: [workers(1)] })).status).toBe(200)
  const sendReport = (machines: number, more: object = {}) => {
    const clusters = [{ cluster: id, revision: 1, machines: machinesOf('worker', machines) }]
    const body = { report: REPORT, clusters, events: [], received: [], waitMs: 0, ...more }
    const own = { authorization: `Bearer ${agent.body['token']}` }
    return call(server, 'POST', '/api/v2/clouds/self/exchange', { body, headers: own })
  }
  const machines = async () => {
    const { body } = await call(server, 'GET', path, { headers: { cookie } })
    return (body['clouds'] as readonly { machines: readonly unknown[] }[])[0]?.machines.length
  }
  return { alice, cluster: id, cloudId: String(agent.body['cloudId']), sendReport, machines }
}

describe('a full disk', { tags: ['namespaces'] }, () => {
  test('does not block responses to agents, and machine status stays available', async () => {
    const folder = await testFolder()
    const disk = await makeSmallDisk(folder, 32)
    const server = await startServing(folder, disk.inside)
    const cookie = await enter(server, '/api/v2/accounts')
    const { alice, cluster, cloudId, sendReport, machines } = await deployWorker(server, cookie)
    expect((await sendReport(0)).body).not.toHaveProperty('isFull')
    await fill(server, cookie)

    const event = { number: 1, cluster, at: '2026-11-22T12:00:00Z', text: 'has joined', isProblem: false }
    const update = { events: [{ ...event, details: 'x'.repeat(8000) }] }
    const reported = await sendReport(1, update)
    expect([reported.status, reported.body]).toEqual([200, expect.objectContaining({ isFull: true, isEnabled: true })])
    expect(reported.body['deployments']).toHaveLength(1)
    expect(await machines()).toBe(1)
    expect((await endDeployment(alice, cluster)).json).toMatchObject({ state: 'ending' })

    await fillByOthers(disk)
    const path = `/api/v2/clouds/${cloudId}`
    await call(server, 'PATCH', path, { body: { isEnabled: false }, headers: { cookie } })
    expect((await sendReport(2, update)).body).toMatchObject({ isFull: true, isEnabled: false })
  }, 180_000)

  test('is reported as such, and users can still sign in and delete, even if others filled it and after a kill', async () => {
    const folder = await testFolder()
    const disk = await makeSmallDisk(folder, 32)
    const server = await startServing(folder, disk.inside)
    const cookie = await enter(server, '/api/v2/accounts')
    const made = await fill(server, cookie)
    expect(made.length).toBeGreaterThan(10)
    const { status, body } = await call(server, 'GET', '/readyz')
    expect([status, JSON.stringify(body)]).toEqual([503, expect.stringContaining('sign-ins and deletions still work')])
    expect(await remove(server, await enter(server, '/api/v2/sessions'), made[0])).toBe(204)

    await fillByOthers(disk)
    expect(await remove(server, await enter(server, '/api/v2/sessions'), made[1])).toBe(204)
    await server.end('SIGKILL')
    const next = await startServing(folder, disk.inside)
    expect(await remove(next, await enter(next, '/api/v2/sessions'), made[2])).toBe(204)
    expect(await next.end('SIGTERM')).toBe(0)
    // This starts two coordinators, which is slow on a busy host.
  }, 180_000)
})
