import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, test } from 'vitest'
import { createOrderClient, MAX_ORDER_BYTES, serveOrders } from '../../../src/transport/order-requests.ts'
import { startHost } from './hosts.ts'

const signal = new AbortController().signal
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes)

describe('an owner without any certificate', () => {
  test('sends a request to an agent, and can receive a long response', async () => {
    const [agent, owner] = [await startHost(), await startHost({ listen: [] })]
    serveOrders(agent, systemClock, async (request) => new Uint8Array(1_000_000).fill(request.length))
    const response = await createOrderClient(owner).send(agent.self, agent.addresses(), new Uint8Array(7), signal)
    expect([response.length, response.every((byte) => byte === 7)]).toEqual([1_000_000, true])
  })

  test('cannot exceed the size limit, and is cut off after too many requests', async () => {
    const [agent, owner] = [await startHost(), await startHost({ listen: [] })]
    // The agent's clock is frozen, so the rate limit never refills.
    serveOrders(agent, createVirtualClock(), async (request) => request)
    const client = createOrderClient(owner)
    const request = (request: Uint8Array) => client.send(agent.self, agent.addresses(), request, signal)
    await expect(request(new Uint8Array(MAX_ORDER_BYTES + 1))).rejects.toMatchObject({ code: 'too-large' })
    const requested = async () => text(await request(new TextEncoder().encode('?')).catch(() => new Uint8Array()))
    const endpoints: string[] = []
    for (let count = 0; count < 30; count += 1) endpoints.push(await requested())
    expect(endpoints.filter((response) => response === '?').length).toBeGreaterThan(10)
    expect(endpoints.slice(-5)).toEqual(['', '', '', '', ''])
  })

  test('learns nothing from an agent that cannot respond, and reaches nobody with another key', async () => {
    const [agent, other, owner] = [await startHost(), await startHost(), await startHost({ listen: [] })]
    serveOrders(agent, systemClock, async () => {
      throw new Error('a secret')
    })
    const client = createOrderClient(owner)
    const request = Uint8Array.of(1)
    await expect(client.send(agent.self, agent.addresses(), request, signal)).rejects.toMatchObject({
      code: 'unreachable',
      message: expect.not.stringContaining('secret'),
    })
    await expect(client.send(other.self, agent.addresses(), request, signal)).rejects.toMatchObject({
      code: 'unreachable',
    })
  })
})
