import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { createEc2Evictions } from '../../src/eviction/ec2-evictions.ts'
import { type PlayedMetadata, startPlayedMetadata } from './played-metadata.ts'

const VENDOR = '/sys/class/dmi/id/sys_vendor'
const signal = AbortSignal.timeout(60_000)

let metadata: PlayedMetadata
beforeEach(async () => {
  metadata = await startPlayedMetadata()
})
afterEach(() => metadata.close())

const evictionsOf = (files: Readonly<Record<string, string>> = { [VENDOR]: 'Amazon EC2\n' }) =>
  createEc2Evictions({
    clock: systemClock,
    fetch: createFetch(),
    reader: { read: async (path) => files[path] },
    endpoint: metadata.endpoint,
  })

test.each([
  [{ [VENDOR]: 'Amazon EC2\n' }, 'spot', true],
  [{ '/sys/hypervisor/uuid': 'ec2e1916-9099-7caf-fd21-012345abcdef' }, 'spot', true],
  [{ [VENDOR]: 'Amazon EC2\n' }, 'on-demand', false],
])('a machine with %j that is %s can be evicted: %s', async (files, life, expected) => {
  metadata.entries.set('instance-life-cycle', life)
  expect(await evictionsOf(files).isSpot(signal)).toBe(expected)
})

test('a machine from another vendor sends no requests', async () => {
  metadata.entries.set('instance-life-cycle', 'spot')
  expect(await evictionsOf({ [VENDOR]: 'QEMU\n' }).isSpot(signal)).toBe(false)
  expect(metadata.count()).toBe(0)
})

test('notices are read with a token, which is renewed when it expires', async () => {
  const evictions = evictionsOf()
  expect(await evictions.read(signal)).toBeUndefined()
  metadata.entries.set('events/recommendations/rebalance', '{"noticeTime": "2026-01-02T03:00:00Z"}')
  expect(await evictions.read(signal)).toEqual({ from: 'EC2', endsAt: undefined })
  metadata.entries.set('spot/instance-action', '{"action": "terminate", "time": "2026-01-02T03:04:05Z"}')
  metadata.endTokens()
  await expect(evictions.read(signal)).rejects.toThrow('401')
  expect(await evictions.read(signal)).toEqual({ from: 'EC2', endsAt: Date.UTC(2026, 0, 2, 3, 4, 5) })
  metadata.entries.clear()
  expect(await evictions.read(signal)).toBeUndefined()
})

test('a notice without a time still counts, and an endless response does not', async () => {
  metadata.entries.set('spot/instance-action', '<html>')
  expect(await evictionsOf().read(signal)).toEqual({ from: 'EC2', endsAt: undefined })
  metadata.entries.set('spot/instance-action', 'x'.repeat(1_000_000))
  await expect(evictionsOf().read(signal)).rejects.toThrow('too long')
})
