import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Limits } from '../../src/limits.ts'
import { createTestApp, listAt, type TestApp, type TestPerson } from '../test-app.ts'
import { claimPairing, issuePairing, type TestAgent } from '../test-pairing.ts'

/** Starts a listening server with a machine that Alice has claimed. */
async function start(limits: Partial<Limits> = {}) {
  const testApp = await createTestApp({ limits })
  await testApp.app.listen({ host: '127.0.0.1', port: 0 })
  const [alice, agent] = [await testApp.signUp('alice'), await issuePairing(testApp)]
  return { testApp, alice, agent }
}

/** Opens a connection from the given source address and sends a text. */
async function send({ app }: TestApp, from: string, text: string): Promise<Socket> {
  const address = app.server.address()
  if (address === null || typeof address === 'string') throw new Error('not listening')
  const socket = connect({ host: '127.0.0.1', port: address.port, localAddress: from })
  socket.on('error', () => undefined)
  onTestFinished(() => void socket.destroy())
  await once(socket, 'connect')
  socket.write(text)
  return socket
}

/** Polls until the server has processed what other connections sent. */
async function untilTrue(isSo: () => Promise<boolean> | boolean): Promise<void> {
  for (let check = 0; check < 10_000; check += 1) {
    if (await isSo()) return
    await new Promise((resolve) => setImmediate(resolve))
  }
  throw new Error('never so')
}

async function sentBytes({ app }: TestApp): Promise<number> {
  const text = await app.renderMetrics()
  return Number(/^muster_coordinator_sent_bytes (\d+)$/m.exec(text)?.[1])
}

function head(agent: TestAgent, bytes: number): string {
  const lines = [`POST ${agent.path}/messages HTTP/1.1`, 'host: x', `authorization: Bearer ${agent.token}`]
  return [...lines, 'content-type: application/json', `content-length: ${bytes}`, '', ''].join('\r\n')
}

function post(agent: TestAgent, claimId: string, size: number) {
  return agent.call('POST', `${agent.path}/messages`, { body: { claimId, body: 'a'.repeat(size) } })
}

function mailboxOf(alice: TestPerson, agent: TestAgent, claimId: string, after = 0) {
  return alice.call('GET', `${agent.path}/messages?claim=${claimId}&after=${after}`)
}

test('idle connections from one host are evicted for other hosts', async () => {
  const { testApp } = await start({ connections: 3 })
  const silent: Socket[] = []
  for (let count = 0; count < 3; count += 1) silent.push(await send(testApp, '127.0.5.1', ''))
  const closed = new Promise((resolve) => silent[0]?.once('close', resolve))
  const other = await send(testApp, '127.0.6.1', 'GET /livez HTTP/1.1\r\nhost: x\r\n\r\n')
  const [response] = (await once(other, 'data')) as [Buffer]
  expect(response.toString()).toMatch(/^HTTP\/1.1 200 /)
  await closed
})

describe('incoming requests', () => {
  test('are rejected before the body is read if the machine is unclaimed', async () => {
    const { testApp, agent } = await start()
    const socket = await send(testApp, '127.0.5.1', head(agent, 2_000_000))
    const [response] = (await once(socket, 'data')) as [Buffer]
    expect(response.toString()).toMatch(/^HTTP\/1.1 410 .*"code":"claim-ended"/s)
  })

  test('time out if they arrive too slowly', async () => {
    const { testApp, alice, agent } = await start({ requestMs: 200 })
    await claimPairing(alice, agent)
    const socket = await send(testApp, '127.0.5.1', `${head(agent, 1000)}{`)
    const [response] = (await once(socket, 'data')) as [Buffer]
    expect(response.toString()).toMatch(/^HTTP\/1.1 408 /)
    await once(socket, 'close')
  })

  test('are limited per machine, and those from a busy host are evicted for others', async () => {
    const { testApp, alice, agent } = await start({ receivedBytes: 100_000, receivedBytesPerParty: 60_000 })
    const claimId = await claimPairing(alice, agent)
    const others = await Promise.all([1, 2].map(() => issuePairing(testApp)))
    for (const other of others) await claimPairing(alice, other)
    const slow: Socket[] = []
    for (const other of others) slow.push(await send(testApp, '127.0.5.1', `${head(other, 50_000)}{`))
    const closed = Promise.race(slow.map((socket) => new Promise((resolve) => socket.once('close', resolve))))
    const again = await send(testApp, '127.0.5.1', head(others[0] as TestAgent, 50_000))
    const [refused] = (await once(again, 'data')) as [Buffer]
    expect(refused.toString()).toMatch(/^HTTP\/1.1 429 /)
    const body = { claimId, body: 'a'.repeat(30_000) }
    const response = await agent.call('POST', `${agent.path}/messages`, { body, from: '192.0.2.1' })
    expect(response.status).toBe(201)
    await closed
  })
})

describe('answers', () => {
  test('carry 2 MB of messages at a time, and the next request gets the next batch', async () => {
    const { alice, agent } = await start()
    const claimId = await claimPairing(alice, agent)
    for (const size of [900_000, 900_000, 300_000, 1_999_000, 10])
      expect((await post(agent, claimId, size)).status).toBe(201)
    const parts: number[][] = []
    for (let after = 0; after < 5; after = parts.at(-1)?.at(-1) ?? 5) {
      parts.push(
        listAt(await mailboxOf(alice, agent, claimId, after), 'messages').map((one) => Number(one['sequence'])),
      )
    }
    expect(parts).toEqual([[1, 2], [3], [4, 5]])
  })

  test('that are never read are limited per account and time out', async () => {
    const { testApp, alice, agent } = await start({ sentBytesPerParty: 4_000_000 })
    const claimId = await claimPairing(alice, agent)
    await post(agent, claimId, 1_990_000)
    const token = await alice.token('pairings:claim')
    const lines = [`GET ${agent.path}/messages?claim=${claimId} HTTP/1.1`, 'host: x', `authorization: Bearer ${token}`]
    const text = [...lines, '', ''].join('\r\n')
    const readers = [await send(testApp, '127.0.5.1', text), await send(testApp, '127.0.5.1', text)]
    // The kernel's buffers absorb the first ones.
    await untilTrue(async () => {
      for (const reader of readers) reader.write(text)
      return (await sentBytes(testApp)) > 3_900_000
    })
    expect((await mailboxOf(alice, agent, claimId)).status).toBe(429)
    await testApp.clock.advance(10 * 60_000)
    await untilTrue(async () => (await sentBytes(testApp)) === 0)
    expect((await mailboxOf(alice, agent, claimId)).status).toBe(200)
  })
})
