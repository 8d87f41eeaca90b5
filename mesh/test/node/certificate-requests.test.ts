import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createCertificateRequests } from '../../src/node/certificate-requests.ts'

function open(hasResponse = true) {
  const clock = createVirtualClock()
  const requested: string[] = []
  const requests = createCertificateRequests(clock, async (from, owners) => {
    requested.push(`${from}: ${owners.join(' ')}`)
    return hasResponse
  })
  return { clock, requested, requests }
}

test('records that arrive together cause one request per neighbor', async () => {
  const { clock, requested, requests } = open()
  const endpoints = Promise.all([
    requests.request('n', 'a'),
    requests.request('n', 'b'),
    requests.request('n', 'a'),
    requests.request('m', 'a'),
  ])
  await clock.advance(100)
  expect(await endpoints).toEqual([true, true, true, true])
  expect(requested).toEqual(['n: a b', 'm: a'])
})

test('a neighbor that does not respond gets another request for the next record', async () => {
  const { clock, requested, requests } = open(false)
  for (const owner of ['a', 'a']) {
    const response = requests.request('n', owner)
    await clock.advance(100)
    expect(await response).toBe(false)
  }
  expect(requested).toHaveLength(2)
})

test('a neighbor that forwards records of unknown owners causes a bounded number of requests', async () => {
  const { clock, requested, requests } = open()
  const endpoints = Promise.all(Array.from({ length: 1_000 }, (_, index) => requests.request('n', `owner-${index}`)))
  await clock.advance(100)
  expect((await endpoints).filter(Boolean)).toHaveLength(128)
  expect(requested).toHaveLength(1)
})
