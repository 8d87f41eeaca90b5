import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect } from 'vitest'
import { bearer, type Call, createCall, type TestApp, type TestPerson, textAt } from './test-app.ts'

export const FACTS = {
  hostname: 'vm-1',
  os: 'Debian 12',
  architecture: 'x86_64',
  cpus: 2,
  memoryMiB: 2048,
  addresses: ['192.0.2.10'],
  agentVersion: '0.1.0',
  bootedAt: '2026-11-22T11:59:00Z',
}
export const PUBLIC_KEY = 'A'.repeat(43)

/** An unpaired machine that has its locator. */
export interface TestAgent {
  readonly pairingId: string
  readonly locator: string
  readonly call: Call
  readonly path: string
  readonly token: string
}

/** Real-time timeout for requests to start waiting; a database server does not follow the test clock. */
const WAITING_WITHIN_MS = 10_000

/** Resolves when this many long polls are waiting on the test clock. */
export async function untilWaiting({ clock }: TestApp, count = 1): Promise<void> {
  const deadline = systemClock.monotonic() + WAITING_WITHIN_MS
  while (clock.pending < count && systemClock.monotonic() < deadline) {
    await new Promise((resolve) => setImmediate(resolve))
  }
  expect(clock.pending, 'requests that wait').toBeGreaterThanOrEqual(count)
}

/** Requests a PIN as a machine. */
export async function issuePairing(
  test: TestApp,
  options: {
    readonly from?: string
    readonly publicKey?: string
    readonly hostname?: string
    /** A machine that has an owner already. */
    readonly machine?: TestMachine
  } = {},
): Promise<TestAgent> {
  const { from, publicKey = PUBLIC_KEY, hostname = FACTS.hostname, machine } = options
  const body = { facts: { ...FACTS, hostname }, agentPublicKey: publicKey }
  const issued = await (machine ?? test).call('POST', '/api/v2/pairings', {
    body,
    ...(from === undefined ? {} : { from }),
  })
  expect(issued.status).toBe(201)
  const pairingId = textAt(issued, 'pairingId')
  return {
    pairingId,
    locator: textAt(issued, 'locator'),
    call: createCall(test.app, { authorization: `Bearer ${textAt(issued, 'agentToken')}` }),
    path: `/api/v2/pairings/${pairingId}`,
    token: textAt(issued, 'agentToken'),
  }
}

/** Claims the pairing as this user. @returns the claim's ID */
export async function claimPairing(person: TestPerson, agent: TestAgent): Promise<string> {
  const claimed = await person.call('POST', '/api/v2/pairings/claim', { body: { locator: agent.locator } })
  expect(claimed.status).toBe(201)
  return textAt(claimed, 'claimId')
}

/** A machine that belongs to a user. */
export interface TestMachine {
  readonly id: string
  readonly token: string
  readonly call: Call
}

/** Runs the whole pairing flow, from PIN to machine. */
export async function pairMachine(
  test: TestApp,
  person: TestPerson,
  options: { readonly publicKey?: string; readonly hostname?: string } = {},
): Promise<TestMachine> {
  const agent = await issuePairing(test, options)
  const claimId = await claimPairing(person, agent)
  const done = await agent.call('POST', `${agent.path}/complete`, { body: { claimId } })
  expect(done.status).toBe(201)
  const token = textAt(done, 'machineToken')
  return { id: textAt(done, 'machineId'), token, call: bearer(test.app, token) }
}

/** The body of a machine's status report. */
export function statusBody(change: Readonly<Record<string, unknown>> = {}) {
  return { state: 'configured', hostname: 'vm-1', addresses: ['192.0.2.10'], agentVersion: '0.1.0', ...change }
}

/** The body of a machine's exchange request. */
export function exchangeBody(change: Readonly<Record<string, unknown>> = {}) {
  return { status: statusBody(), keyring: 0, responses: [], received: [], waitMs: 0, ...change }
}

/** Polls for orders as a machine, with these overrides in the request. */
export function exchange(machine: Pick<TestMachine, 'call'>, change: Readonly<Record<string, unknown>> = {}) {
  return machine.call('POST', '/api/v2/machines/self/exchange', { body: exchangeBody(change) })
}

/** Sends an order from a user to some of their machines. */
export function sendOrder(
  person: TestPerson,
  machines: readonly TestMachine[],
  order: Readonly<Record<string, unknown>> = {},
) {
  orderCount += 1
  return person.call('POST', '/api/v2/orders', {
    body: { machines: machines.map(({ id }) => id), body: 'c2VhbGVk', ...order },
    headers: { 'idempotency-key': `order-${orderCount}` },
  })
}

let orderCount = 0
