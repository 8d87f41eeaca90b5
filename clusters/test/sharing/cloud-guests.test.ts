import type { CloudReport } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudAllowance, CloudUser } from '@muster/protocol/wire/clusters/clouds.ts'
import { expect, test } from 'vitest'
import { formatGuestRefusal, guestsOf, shareWarnings } from '../../src/sharing/cloud-guests.ts'

const userOf = (account: string, allowance: CloudAllowance, isSigned?: true): CloudUser => ({
  ...{ account, allowance, machines: 1, cpus: 1, memoryMiB: 1024, spent: [] },
  ...(isSigned && { isSigned }),
})
const reportOf = (access: number, ...users: CloudUser[]): CloudReport => ({
  ...{ driver: 'process', program: 'agent', addresses: [], problems: [], machines: 0 },
  ...{ access, users },
})
const FEW = { machines: 3 }
const MANY = { machines: 30 }

test('when an agent has an outdated access list, only the affected users are shown as waiting or ending', () => {
  const report = reportOf(
    1,
    userOf('ann', FEW),
    userOf('bob', FEW, true),
    userOf('carol', FEW, true),
    userOf('dave', FEW, true),
  )
  const users = [
    { account: 'ann', allowance: MANY },
    { account: 'bob', allowance: FEW },
    { account: 'carol', allowance: MANY },
    { account: 'eve', allowance: FEW },
  ]
  const guests = guestsOf({ report }, { version: 2, users, void: [] })
  expect(guests.map(({ account, allowance, state, use }) => [account, allowance, state, use?.machines])).toEqual([
    ['ann', FEW, 'in-file', 1],
    ['bob', FEW, 'open', 1],
    ['carol', MANY, 'waiting', 1],
    ['eve', FEW, 'waiting', undefined],
    ['dave', FEW, 'ending', 1],
  ])
})

test("a user who declined the cloud is flagged, even if the agent's config lists them by ID", () => {
  const id = `acc_${'0'.repeat(26)}`
  const bob = { account: 'bob', allowance: FEW }
  const declined = [{ accountId: id, login: 'ann' }]
  const guests = guestsOf({ report: reportOf(1, userOf(id, FEW)) }, { version: 1, users: [bob], void: [], declined })
  expect(guests.map(({ account, hasDeclined }) => [account, hasDeclined])).toEqual([
    [id, true],
    ['bob', undefined],
  ])
})

test('users on a void access list are shown, and a guest sees their own entry unchanged', () => {
  const users = [{ account: 'bob', allowance: FEW }]
  expect(guestsOf({ report: reportOf(1) }, { version: 1, users: [], void: users })).toMatchObject([{ state: 'void' }])
  expect(guestsOf({ owner: 'alice', report: reportOf(1, userOf('bob', FEW)) }, undefined)).toMatchObject([
    { state: 'open' },
  ])
})

test('a former guest is listed as such, unless access has just been granted again', () => {
  const report = reportOf(1, { ...userOf('ann', { machines: 0 }), isFormer: true })
  const statesWith = (list: Parameters<typeof guestsOf>[1]) => guestsOf({ report }, list).map(({ state }) => state)
  expect(statesWith(undefined)).toEqual(['former'])
  expect(statesWith({ version: 1, users: [], void: [] })).toEqual(['former'])
  expect(statesWith({ version: 2, users: [{ account: 'ann', allowance: FEW }], void: [] })).toEqual(['waiting'])
})

test('the owner is warned about a share under which nothing could launch', () => {
  const flavor = { id: 'small', name: 'small', cpus: 1, memoryMiB: 1024, tags: [] }
  const image = { id: 'debian', name: 'debian', tags: [] }
  const catalog = { flavors: [flavor], images: [image], quota: {}, maxUserDataBytes: 1 }
  const money = { moneyPerMonth: { amount: 200, currency: 'EUR' } }
  const priced = { ...flavor, price: { amount: 1, currency: 'EUR' } }
  const saying = (text: string) => [expect.stringContaining(text)]
  expect(shareWarnings({}, catalog, {})).toEqual([])
  expect(shareWarnings({}, { ...catalog, flavors: [priced] }, money)).toEqual([])
  expect(shareWarnings({}, catalog, money)).toEqual(saying('no prices in EUR, so nothing can launch'))
  expect(shareWarnings({}, { ...catalog, flavors: [flavor, priced] }, money)).toEqual(saying('1 of 2, such as small'))
  expect(shareWarnings({}, { ...catalog, images: [{ ...image, isOwnerOnly: true }] }, {})).toEqual(
    saying('guest_images'),
  )
  const guestNotice = { message: 'No guests.', hint: 'Allow them.' }
  expect(shareWarnings({ report: { ...reportOf(1), guestNotice } }, catalog, {})).toEqual(['No guests. Allow them.'])
  expect(formatGuestRefusal({ owner: 'bob', report: { ...reportOf(1), guestNotice } })).toMatch(/^No guests. Ask bob/)
})
