import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { expect, test } from 'vitest'
import { memoryCloud } from '../../simulator/memory-cloud.ts'
import type { InstanceRecord } from '../../src/lifecycle/instance-record.ts'
import { type CallDeps, callCloud } from '../../src/reconciler/driver-calls.ts'
import { sampleMember } from '../lifecycle/sample-record.ts'

function call(
  effect: Parameters<typeof callCloud>[2],
  driver: Partial<Cloud>,
  change: Partial<InstanceRecord> = {},
  more: Partial<CallDeps> = {},
) {
  const deps: CallDeps = {
    cloud: { ...memoryCloud().cloud, ...driver },
    journal: { requestOf: () => undefined, saveRequest: () => undefined },
    log: silentLog,
    agentTag: 'me',
    launchSpecFor: async () => ({ flavor: 'f', image: 'i', userData: new Secret(''), isPublic: false, isSpot: false }),
    reserve: () => undefined,
    ...more,
  }
  return callCloud(deps, sampleMember(0, change), effect, new AbortController().signal)
}

test.each([
  [new CloudError('quota', 'no quota'), 'refused'],
  [new CloudError('ambiguous', 'timed out'), 'no-response'],
  [new CloudError('conflict', 'the name is taken'), 'no-response'],
  [new TypeError('a bug in the driver'), 'no-response'],
])('a create request counts as refused only if it cannot have made an instance: %s', async (error, type) => {
  expect(await call('create', { create: () => Promise.reject(error) })).toMatchObject({ type })
})

test('the cloud gets the reservation that it is to release', async () => {
  const reservation = { port: 'port-1' }
  const released: unknown[] = []
  await call('release', { release: async (_, given) => void released.push(given) }, { reservation })
  expect(released).toEqual([reservation])
})

test('a stop that was withdrawn while it was queued is not sent', async () => {
  expect(await call('stop', { stop: () => Promise.reject(new Error('sent')) })).toBeUndefined()
})

test('the text of an unexpected error stays in the log, because it may contain a secret', async () => {
  const event = await call('delete', { delete: () => Promise.reject(new Error('token=hunter2')) })
  expect(event).toEqual({ type: 'delete-failed', message: expect.not.stringContaining('hunter2') })
})

test('a stop that is still due is sent', async () => {
  const stopped: string[] = []
  const power = { action: 'stop', since: 0, tries: 1, retryAt: 0 } as const
  await call('stop', { stop: async (id) => void stopped.push(id) }, { power })
  expect(stopped).toEqual(['vm-0'])
})

test('a create request is repeated as it was first sent, so that the cloud recognizes it', async () => {
  const saved = new Map<string, string>()
  const journal: CallDeps['journal'] = {
    requestOf: (name) => saved.get(name),
    saveRequest: (name, request) => void saved.set(name, request),
  }
  const { cloud, created } = memoryCloud()
  for (const image of ['first', 'second']) {
    const spec = { flavor: 'f', image, userData: new Secret(''), isPublic: false, isSpot: false }
    await call('create', cloud, {}, { journal, launchSpecFor: async () => spec })
  }
  expect(created.map(({ image }) => image)).toEqual(['first', 'first'])
})
