import { expect, test } from 'vitest'
import { type ClientInputs, type HomeClients, nextClients, SILENT_TIMEOUT_MS } from '../../src/storage/next-clients.ts'

type Member = ClientInputs['members'][number]

const DAY = 86_400_000
const ADDRESS = '10.0.0.7'
const slot = { service: 'worker', cloud: 'north', slot: 0, generation: 1 }
const WORKER: Member = {
  peer: 'w',
  isSelf: false,
  role: 'worker',
  slot,
  status: 'alive',
  address: ADDRESS,
  connection: undefined,
  certificateExpiresAt: DAY,
}

function next(known: HomeClients, members: readonly Member[], now = 0, connected: readonly string[] = []) {
  return nextClients(known, { members, now, cloud: 'north', subnets: ['10.0.0.5/24'], connected: new Set(connected) })
}
const admitted = next(new Map(), [WORKER])

test('a member is admitted, and dropped at once when it is revoked', () => {
  expect([...admitted.values()]).toMatchObject([{ address: ADDRESS }])
  expect(next(admitted, [], 1, [ADDRESS]).size).toBe(0)
})

test('a silent or expired member stays for as long as it is connected', () => {
  const silent = [{ ...WORKER, status: 'gone', address: undefined } as const]
  expect(next(admitted, silent, SILENT_TIMEOUT_MS - 1).size).toBe(1)
  expect(next(admitted, silent, SILENT_TIMEOUT_MS).size).toBe(0)
  expect(next(admitted, [], 3 * DAY, [ADDRESS]).size).toBe(1)
})

test("a connection does not extend an entry of the previous server's list", () => {
  const inherited = new Map([['w', { address: ADDRESS, seenAt: 0, expiresAt: undefined }]])
  expect(next(inherited, [], 1).size).toBe(1)
  expect(next(inherited, [], SILENT_TIMEOUT_MS, [ADDRESS]).size).toBe(0)
})

test.each<Partial<Member>>([
  { address: '*' },
  { address: '10.0.0.0/8' },
  { address: '0.0.0.0' },
  { certificateExpiresAt: undefined },
  { slot: { ...slot, cloud: 'south' } },
])('%j opens the home to nobody', (change) => {
  expect(next(new Map(), [{ ...WORKER, ...change }]).size).toBe(0)
})

test.each(['::', 'fe80::1%eth0', '*', '10.0.0.0/8'])('a member cannot have the home exported to %s', (address) => {
  expect(next(new Map(), [{ ...WORKER, address }]).size).toBe(0)
})

test("a member in another cloud gets an address in the head's subnet only by connecting from it", () => {
  const isAdmitted = (address: string, from?: string, isRelayed = false) => {
    const connection = from === undefined ? undefined : { address: `/ip4/${from}/tcp/4001`, isRelayed }
    return next(new Map(), [{ ...WORKER, slot: { ...slot, cloud: 'south' }, address, connection } as Member]).size === 1
  }
  expect([isAdmitted(ADDRESS), isAdmitted('192.0.2.1')]).toEqual([false, true])
  expect([isAdmitted(ADDRESS, ADDRESS), isAdmitted(ADDRESS, '192.0.2.1'), isAdmitted(ADDRESS, ADDRESS, true)]).toEqual([
    true,
    false,
    false,
  ])
})

test('an admitted member cannot change to an address that it could not have claimed, and a silent one is not admitted', () => {
  expect([...next(admitted, [{ ...WORKER, address: '0.0.0.0' }]).values()]).toMatchObject([{ address: ADDRESS }])
  expect(next(new Map(), [{ ...WORKER, status: 'gone' }]).size).toBe(0)
})

test("a member in the server's cloud is admitted, but neither the server itself nor a member without an address", () => {
  const changes = [{}, { isSelf: true }, { address: undefined }]
  expect(changes.map((change) => next(new Map(), [{ ...WORKER, ...change }]).size)).toEqual([1, 0, 0])
})

test('a living member in another cloud keeps its address when its direct connection ends', () => {
  const members = [{ ...WORKER, slot: { ...slot, cloud: 'south' } }]
  expect(next(next(admitted, members, 1), members, SILENT_TIMEOUT_MS).size).toBe(1)
})

test('a silent member whose certificate was renewed is dropped at once when it is revoked', () => {
  const renewed = next(admitted, [{ ...WORKER, status: 'gone', certificateExpiresAt: 3 * DAY }], 1, [ADDRESS])
  expect(next(renewed, [], 2 * DAY, [ADDRESS]).size).toBe(0)
})
