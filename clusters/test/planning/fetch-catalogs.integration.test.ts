import { createApiClient } from '@muster/protocol/api/client.ts'
import { sendJson, startServer } from '@muster/protocol/test/api/http-server.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { expect, test } from 'vitest'
import { fetchCatalogs } from '../../src/planning/fetch-catalogs.ts'
import { planDeployment } from '../../src/planning/plan-deployment.ts'

const NOW = '2026-01-31T12:00:00Z'
const CATALOG = { flavors: [], images: [], quota: {}, maxUserDataBytes: 1000 }

const cloud = (name: string, fields: Partial<Cloud> = {}): Cloud => ({
  ...{ id: `cld_${name.padEnd(26, '0')}`, name, createdAt: NOW, isEnabled: true, isEnrolled: true, isOnline: true },
  ...fields,
})

test('every cloud yields a catalog or a reason, and a hanging cloud blocks no other', async () => {
  await using server = await startServer(({ url }, response) => {
    if (url.includes('cld_hangs')) return
    if (url.includes('cld_new')) {
      const problem = { type: 'about:blank', title: 'No offer', status: 404, detail: 'None yet', code: 'no-catalog' }
      sendJson(response, 404, { ...problem, requestId: 'r' }, { 'content-type': 'application/problem+json' })
    } else sendJson(response, 200, { catalog: CATALOG, reportedAt: NOW })
  })
  const known = [
    ...[cloud('good'), cloud('new'), cloud('hangs'), cloud('off', { isEnabled: false })],
    ...[cloud('bare', { isEnrolled: false, isOnline: false }), cloud('silent', { isOnline: false, seenAt: NOW })],
  ]
  const names = ['good', 'new', 'hangs', 'off', 'bare', 'silent', 'foreign']
  const { clouds } = createApiClient(server.options())
  const desired = names.map((name) => ({ name }))
  const catalogs = await fetchCatalogs(clouds, desired, known, { timeoutMs: 4000, userDataBytes: 1000 })
  expect(Object.fromEntries(catalogs)).toEqual({
    good: { catalog: CATALOG },
    new: { unavailable: 'its agent has not reported its catalog yet' },
    hangs: { unavailable: 'no response within 4 s' },
    off: { unavailable: 'it is turned off' },
    bare: { unavailable: 'it has no agent yet; start one first' },
    silent: { unavailable: 'its agent is offline' },
    foreign: { unavailable: 'you have no cloud with this name; you have good, new, hangs, …' },
  })
  expect(await fetchCatalogs(clouds, [{ name: 'good' }], known, { userDataBytes: 1001 })).toEqual(
    new Map([['good', { unavailable: 'it accepts 1000 bytes of user-data, but 1001 are needed' }]]),
  )
})

test("a shared cloud's quota is capped by the owner's allowance, which the plan can show", async () => {
  await using server = await startServer((_request, response) => {
    const quota = { instances: 10, memoryMiB: 1024 }
    sendJson(response, 200, { catalog: { ...CATALOG, quota }, reportedAt: NOW })
  })
  const report = { driver: 'incus', program: 'agent', addresses: [], problems: [], machines: 7 }
  const openTo = (spent: number) => {
    const moneyPerMonth = { amount: 200, currency: 'EUR' }
    const user = { account: 'alice', machines: 3, cpus: 3, memoryMiB: 0, spent: [{ amount: spent, currency: 'EUR' }] }
    return {
      owner: 'bob',
      report: { ...report, users: [{ ...user, allowance: { machines: 5, cpus: 2, moneyPerMonth } }] },
    }
  }
  const { clouds } = createApiClient(server.options())
  const availableQuota = async (spent: number) => {
    const desired = [{ name: 'north', cloud: 'bob/desy' }]
    const catalogs = await fetchCatalogs(clouds, desired, [cloud('desy', openTo(spent))], { userDataBytes: 0 })
    return catalogs.get('north')
  }
  const limit = 'bob allows you 5 machines, 2 CPUs, 200.00 EUR a month'
  expect(await availableQuota(1)).toMatchObject({
    catalog: { quota: { instances: 2, cpus: 0, memoryMiB: 1024 } },
    limit,
  })
  expect(await availableQuota(200)).toMatchObject({ catalog: { quota: { instances: 0 } }, limit })
})

test("another user's cloud is used only when the definition names its owner", async () => {
  await using server = await startServer((_request, response) => {
    sendJson(response, 200, { catalog: CATALOG, reportedAt: NOW })
  })
  const { clouds } = createApiClient(server.options())
  const desired = [{ name: 'desy' }, { name: 'north', cloud: 'carol/desy' }]
  const catalogs = await fetchCatalogs(clouds, desired, [cloud('desy', { owner: 'bob' })], { userDataBytes: 0 })
  expect(Object.fromEntries(catalogs)).toEqual({
    desy: { unavailable: 'it belongs to bob: to use it, set "cloud: bob/desy"' },
    north: { unavailable: 'carol/desy is not shared with you' },
  })
})

test('a plan under a spending limit uses only flavors with a price in its currency', async () => {
  const moneyPerMonth = { amount: 200, currency: 'EUR' }
  const unpriced = { id: 'small', name: 'small', cpus: 1, memoryMiB: 1024, tags: [] }
  const priced = { ...unpriced, id: 'large', name: 'large', cpus: 4, price: { amount: 1, currency: 'EUR' } }
  const users = [{ account: 'alice', machines: 0, cpus: 0, memoryMiB: 0, spent: [], allowance: { moneyPerMonth } }]
  const shared = cloud('desy', {
    owner: 'bob',
    report: { driver: 'incus', program: 'agent', addresses: [], problems: [], machines: 0, users },
  })
  const planIn = async (known: Cloud, fields: object) => {
    const catalog = { ...CATALOG, images: [{ id: 'debian', name: 'debian', tags: [] }], ...fields }
    await using server = await startServer((_request, response) =>
      sendJson(response, 200, { catalog, reportedAt: NOW }),
    )
    const clouds = [known.owner === undefined ? { name: 'desy' } : { name: 'desy', cloud: 'bob/desy' }]
    const catalogs = await fetchCatalogs(createApiClient(server.options()).clouds, clouds, [known], {
      userDataBytes: 0,
    })
    return planDeployment({ services: [{ name: 'head', kind: 'singleton' }], clouds }, catalogs)
  }
  const blocked = (allows: string) => ({
    machines: [{ count: 0, reason: `${allows} 200.00 EUR a month, but the price of small in EUR is unknown` }],
    missing: [{ service: 'head', count: 1 }],
  })
  expect(await planIn(shared, { flavors: [unpriced] })).toMatchObject(blocked('bob allows you'))
  expect(await planIn(cloud('desy'), { flavors: [unpriced], moneyPerMonth })).toMatchObject(
    blocked('the owner of this cloud allows'),
  )
  expect(await planIn(shared, { flavors: [unpriced, priced] })).toMatchObject({
    machines: [{ count: 1, flavor: priced }],
    missing: [],
  })
})
