import { ApiError, unreachable } from '@muster/protocol/api/api-error.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import type { NetworkCard } from '@muster/vm-agent/machine/network-facts.ts'
import { callFailureOf, failureOn, problemOf } from '@muster/vm-agent/pairing/call-failure.ts'
import { expect, test } from 'vitest'
import { PROBLEM_HINTS } from '../../src/pairing/connection-problem.ts'

function failedFetch(code: string): ApiError {
  const cause = Object.assign(new Error(code), { code })
  return unreachable('https://muster', new TypeError('fetch failed', { cause }))
}

test.each([
  ['ENOTFOUND', 'dns'],
  ['EAI_AGAIN', 'dns'],
  ['ECONNREFUSED', 'refused'],
  ['EHOSTUNREACH', 'unreachable'],
  ['ENETUNREACH', 'unreachable'],
  ['ETIMEDOUT', 'timeout'],
  ['UND_ERR_CONNECT_TIMEOUT', 'timeout'],
  ['SELF_SIGNED_CERT_IN_CHAIN', 'tls'],
  ['ERR_TLS_CERT_ALTNAME_INVALID', 'tls'],
  ['CERT_NOT_YET_VALID', 'clock'],
  ['CERT_HAS_EXPIRED', 'clock'],
  ['EWHATEVER', 'unknown'],
])('a call that ends with %s is %s, with the code and a hint', (code, cause) => {
  const problem = problemOf(failedFetch(code))
  expect(problem.cause).toBe(cause)
  expect(problem.detail).toContain(code)
  expect(PROBLEM_HINTS[problem.cause]).toMatch(/\.$/)
})

test.each([
  [407, 'proxy'],
  [511, 'proxy'],
  [429, 'busy'],
  [500, 'server'],
  [503, 'server'],
  [400, 'refuses'],
  [403, 'refuses'],
])('response status %i is %s', (status, cause) => {
  expect(problemOf(new ApiError('x', 'no', { status })).cause).toBe(cause)
})

test.each([
  ['EAI_AGAIN', 'no-network'],
  ['ENETUNREACH', 'no-network'],
  ['ETIMEDOUT', 'no-network'],
  ['ECONNREFUSED', 'refused'],
  ['CERT_NOT_YET_VALID', 'clock'],
])('a call of a machine without any address that ends with %s is %s', (code, cause) => {
  const failure = callFailureOf(failedFetch(code), createSeededRandom(1))
  expect(failureOn({ addresses: [], cards: [] }, failure)).toMatchObject({ problem: { cause } })
  expect(failureOn({ addresses: ['192.0.2.1'], cards: [] }, failure)).toBe(failure)
})

test('a machine without any address lists its network cards and the state of each', () => {
  const failure = callFailureOf(failedFetch('ENETUNREACH'), createSeededRandom(1))
  const detail = (...cards: readonly NetworkCard[]) => {
    const reported = failureOn({ addresses: [], cards }, failure)
    return reported.kind === 'problem' ? reported.problem.detail : ''
  }
  expect(detail()).toBe('This machine has no network address yet: it has no network card.')
  const mac = '52:54:00:12:34:56'
  expect(
    detail(
      { name: 'eth0', mac, isConnected: false },
      { name: 'eth1', mac: undefined, isConnected: true },
      { name: 'eth2', mac: undefined, isConnected: undefined },
    ),
  ).toBe(
    `This machine has no network address yet: eth0 (${mac}) is not connected; eth1 is waiting for an address; eth2 is down.`,
  )
})

test('unresponsive name servers are distinguished from an unknown name', () => {
  expect(problemOf(failedFetch('EAI_AGAIN')).detail).toContain('No DNS server responded')
  expect(problemOf(failedFetch('ENOTFOUND')).detail).toContain('was not found')
})

test('a response from another service is not mistaken for a pairing response', () => {
  const random = createSeededRandom(1)
  for (const code of ['bad-response', 'redirected']) {
    const failure = callFailureOf(new ApiError(code, 'no', { status: 404 }), random)
    expect(failure).toMatchObject({ kind: 'problem', problem: { cause: 'not-muster' } })
  }
  for (const status of [401, 404, 409, 410]) {
    expect(callFailureOf(new ApiError('claim-ended', 'no', { status }), random)).toEqual({ kind: 'gone' })
  }
})

test.each([
  ['unknown-route', 404],
  ['method-not-allowed', 405],
  ['context-in-use', 409],
  ['a-future-code', 401],
  ['a-future-code', 410],
])('%s with status %d does not mean that the machine was removed', (code, status) => {
  expect(callFailureOf(new ApiError(code, 'no', { status }), createSeededRandom(1)).kind).toBe('problem')
})

test('the retry delay requested by the coordinator is passed on', () => {
  expect(problemOf(new ApiError('slow-down', 'no', { status: 429, retryAfterMs: 7000 })).retryAfterMs).toBe(7000)
})

test('a bug is not mistaken for a connection problem', () => {
  expect(() => callFailureOf(new RangeError('bug'), createSeededRandom(1))).toThrow(RangeError)
})
