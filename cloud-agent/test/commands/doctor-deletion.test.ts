import { PassThrough } from 'node:stream'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { memoryCloud } from '../../simulator/memory-cloud.ts'
import { checkDeletion } from '../../src/commands/doctor/deletion.ts'
import { deleteLeftoverMachines } from '../../src/commands/doctor/machine.ts'

const tags = { name: 'muster-abcdefghijklmnopqrst', agent: 'doctor' }

async function deleteWith(faults: (cloud: Cloud) => Partial<Cloud>, isIdKnown = true) {
  const { cloud, instances } = memoryCloud()
  const request = { tags, flavor: 'f', image: 'i', userData: new Secret(''), isPublic: false, isSpot: false }
  const id = await cloud.create(
    { ...request, reservation: undefined, reserve: async () => undefined },
    AbortSignal.any([]),
  )
  const clock = createVirtualClock()
  const result = checkDeletion({ ...cloud, ...faults(cloud) }, isIdKnown ? { tags, id } : { tags }, clock)
  await clock.advance(10 * 60_000)
  return { ...(await result), remaining: instances.size }
}

test('deletes the test machine even if searches do not show it yet', async () => {
  expect(await deleteWith(() => ({ find: async () => [] }))).toMatchObject({ isOk: true, remaining: 0 })
})

test('finds and deletes a test machine whose create response was lost', async () => {
  expect(await deleteWith(() => ({}), false)).toMatchObject({ isOk: true, remaining: 0 })
})

test('retries a deletion that the cloud refuses for a moment', async () => {
  const refusals = [new CloudError('unavailable', 'wrong state')]
  const result = await deleteWith((cloud) => ({
    delete: (id, signal) => (refusals.length > 0 ? Promise.reject(refusals.pop()) : cloud.delete(id, signal)),
  }))
  expect(result).toMatchObject({ isOk: true, remaining: 0 })
})

test.each([
  [{ delete: async () => undefined }, 'it still exists after 5 minutes'],
  [{ delete: () => Promise.reject(new CloudError('denied', 'not authorized')) }, 'not authorized'],
  [{ release: () => Promise.reject(new CloudError('unavailable', 'the port is busy')) }, 'the port is busy'],
])('fails if the deletion does not complete: %#', async (faults, reason) => {
  expect(await deleteWith(() => faults)).toMatchObject({
    isOk: false,
    message: `cannot delete ${tags.name}: ${reason}`,
  })
})

test("deletes the machines of earlier tests, but not the agent's, and stops if it cannot", async () => {
  const { cloud, instances } = memoryCloud()
  for (const agent of ['doctor', 'agent'])
    instances.set(agent, {
      id: agent,
      tags: { ...tags, agent },
      state: 'running',
      failure: undefined,
      addresses: [],
      createdAt: 0,
    })
  const io = { signal: AbortSignal.any([]), errors: new PassThrough() as unknown as NodeJS.WriteStream }
  const refusing = { ...cloud, delete: () => Promise.reject(new CloudError('denied', 'not authorized')) }
  expect(await deleteLeftoverMachines(refusing, 'doctor', io)).toMatchObject({ isOk: false })
  expect(await deleteLeftoverMachines(cloud, 'doctor', io)).toBeUndefined()
  expect([...instances.keys()]).toEqual(['agent'])
})

test('does not confirm the deletion of a machine that it could not find', async () => {
  expect(await deleteWith(() => ({ find: async () => [] }), false)).toEqual({ remaining: 1 })
})
