import { createApiClient } from '@muster/protocol/api/client.ts'
import { sendJson, startServer } from '@muster/protocol/test/api/http-server.ts'
import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import { expect, test } from 'vitest'
import { readOffers } from '../../src/planning/read-offers.ts'

const NOW = '2026-01-31T12:00:00Z'
const OFFER = { flavors: [], images: [], room: {}, maxUserDataBytes: 1000 }

const cloud = (name: string, fields: Partial<Cloud> = {}): Cloud => ({
  ...{ id: `cld_${name.padEnd(26, '0')}`, name, createdAt: NOW, isEnabled: true, isEnrolled: true, isOnline: true },
  ...fields,
})

test('every cloud answers or says why not, and one that hangs holds up no other', async () => {
  await using server = await startServer(({ url }, response) => {
    if (url.includes('cld_hangs')) return
    if (url.includes('cld_new')) {
      const problem = { type: 'about:blank', title: 'No offer', status: 404, detail: 'None yet', code: 'no-offer' }
      sendJson(response, 404, { ...problem, requestId: 'r' }, { 'content-type': 'application/problem+json' })
    } else sendJson(response, 200, { offer: OFFER, offeredAt: NOW })
  })
  const known = [
    ...[cloud('good'), cloud('new'), cloud('hangs'), cloud('off', { isEnabled: false })],
    ...[cloud('bare', { isEnrolled: false, isOnline: false }), cloud('silent', { isOnline: false, seenAt: NOW })],
  ]
  const names = ['good', 'new', 'hangs', 'off', 'bare', 'silent', 'foreign']
  const { clouds } = createApiClient(server.options())
  const wanted = names.map((name) => ({ name }))
  const answers = await readOffers(clouds, wanted, known, { timeoutMs: 4000, userDataBytes: 1000 })
  expect(Object.fromEntries(answers)).toEqual({
    good: { offer: OFFER },
    new: { silence: 'its agent has not said yet what it offers' },
    hangs: { silence: 'there was no answer within 4 s' },
    off: { silence: 'it is switched off' },
    bare: { silence: 'it has no agent yet; start one first' },
    silent: { silence: 'its agent is silent' },
    foreign: { silence: 'you have no cloud of this name; you have good, new, hangs, …' },
  })
  expect(await readOffers(clouds, [{ name: 'good' }], known, { userDataBytes: 1001 })).toEqual(
    new Map([['good', { silence: 'it takes 1000 bytes of user-data, and 1001 are needed' }]]),
  )
})

test("of somebody else's cloud there is as much room as the owner allows, and the plan can say so", async () => {
  await using server = await startServer((_request, response) => {
    const room = { instances: 10, memoryMiB: 1024 }
    sendJson(response, 200, { offer: { ...OFFER, room }, offeredAt: NOW })
  })
  const report = { driver: 'incus', program: 'agent', addresses: [], trouble: [], machines: 7 }
  const openTo = (spent: number) => {
    const moneyPerMonth = { amount: 200, currency: 'EUR' }
    const user = { account: 'alice', machines: 3, cpus: 3, memoryMiB: 0, spent: [{ amount: spent, currency: 'EUR' }] }
    return {
      owner: 'bob',
      report: { ...report, users: [{ ...user, allowance: { machines: 5, cpus: 2, moneyPerMonth } }] },
    }
  }
  const { clouds } = createApiClient(server.options())
  const roomOf = async (spent: number) => {
    const wanted = [{ name: 'north', cloud: 'bob/desy' }]
    const answers = await readOffers(clouds, wanted, [cloud('desy', openTo(spent))], { userDataBytes: 0 })
    return answers.get('north')
  }
  const limit = 'bob allows you 5 machines, 2 CPUs, 200.00 EUR a month'
  expect(await roomOf(1)).toMatchObject({ offer: { room: { instances: 2, cpus: 0, memoryMiB: 1024 } }, limit })
  expect(await roomOf(200)).toMatchObject({ offer: { room: { instances: 0 } }, limit })
})

test('a cloud of somebody else is used only when a definition says whose it is', async () => {
  await using server = await startServer((_request, response) => {
    sendJson(response, 200, { offer: OFFER, offeredAt: NOW })
  })
  const { clouds } = createApiClient(server.options())
  const wanted = [{ name: 'desy' }, { name: 'north', cloud: 'carol/desy' }]
  const answers = await readOffers(clouds, wanted, [cloud('desy', { owner: 'bob' })], { userDataBytes: 0 })
  expect(Object.fromEntries(answers)).toEqual({
    desy: { silence: 'it is not yours: to use that of bob, write "cloud: bob/desy"' },
    north: { silence: 'carol/desy is not open to you' },
  })
})
