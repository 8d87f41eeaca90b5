import { beforeEach, expect, test, vi } from 'vitest'
import { createTestApp, listAt, type TestApp, type TestPerson, textAt } from '../../test-app.ts'
import { createCloud, createCluster, sendReport, type TestCloud, workers } from '../../test-cloud.ts'
import { silentMeshes } from '../../test-meshes.ts'
import { deploy } from '../../test-signing.ts'

const LIMIT = { count: 3, windowMs: 60_000 }

let testApp: TestApp
let alice: TestPerson
let north: TestCloud
let cluster = ''
beforeEach(async () => {
  testApp = await createTestApp({
    createMeshes: silentMeshes,
    limits: { consolesPerAccount: LIMIT },
  })
  alice = await testApp.signUp('alice')
  north = await createCloud(testApp, alice, 'north')
  cluster = await createCluster(alice, [north])
  await deploy(alice, cluster, { machines: [workers(1)] })
  await sendReport(north)
})

const send = (change: object = {}, person: Pick<TestPerson, 'call'> = alice) => {
  const body = { cloud: 'north', request: 'c2lnbmVk', ...change }
  return person.call('POST', `/api/v2/clusters/${cluster}/console`, { body })
}
const reply = (id: string, agent = north) =>
  agent.call('POST', `/api/v2/clouds/self/console-requests/${id}`, { body: { response: 'c2VhbGVk' } })

/** Polls as the agent until a console request arrives. */
async function consoleRequestFor(agent: TestCloud): Promise<string> {
  const hasConsoleRequests = async () => {
    const response = await sendReport(agent)
    return response.json['consoleRequests'] === undefined ? undefined : response
  }
  const response = await vi.waitUntil(hasConsoleRequests, { timeout: 10_000, interval: 1 })
  expect(textAt(response, 'consoleRequests.0.request')).toBe('c2lnbmVk')
  return textAt(response, 'consoleRequests.0.id')
}

test('a console request reaches the cloud agent, and the response reaches the caller', async () => {
  const responded = send()
  const id = await consoleRequestFor(north)
  // Delivered once, and again only after the agent has had time to respond.
  expect((await sendReport(north)).json['consoleRequests']).toBeUndefined()
  await testApp.clock.advance(2_000)
  expect(listAt(await sendReport(north), 'consoleRequests').map((one) => one['id'])).toEqual([id])
  const stranger = await createCloud(testApp, await testApp.signUp('bob'), 'north')
  expect((await reply(id, stranger)).status).toBe(404)
  expect((await reply(id)).status).toBe(204)
  expect((await responded).json).toEqual({ response: 'c2VhbGVk' })
  expect((await reply(id)).status).toBe(404)
})

test('a request does not hang on an agent that is unresponsive or known to be offline', async () => {
  const responded = send()
  await consoleRequestFor(north)
  await testApp.clock.advance(10_000)
  expect((await responded).json['code']).toBe('agent-silent')
  await testApp.clock.advance(10 * 60_000)
  expect((await send()).json['code']).toBe('agent-silent')
  expect((await send({ cloud: 'south' })).json['code']).toBe('not-deployed')
})

test("a user is rate limited and has no access to other users' clusters", async () => {
  for (let requested = 0; requested < LIMIT.count; requested += 1) {
    const responded = send()
    await reply(await consoleRequestFor(north))
    expect((await responded).status).toBe(200)
  }
  expect((await send()).json['code']).toBe('slow-down')
  expect((await send({}, await testApp.signUp('bob'))).json['code']).toBe('not-found')
})
