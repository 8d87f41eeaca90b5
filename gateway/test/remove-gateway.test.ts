import type { Instance } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { gatewayInstanceTags } from '@muster/clouds/cloud/gateway-names.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import type { AccountApis } from '../src/inventory.ts'
import { removeGateway } from '../src/remove-gateway.ts'

const ID = 'gw0123456789'

test('a cloud that deletes softly is left with neither the gateway nor a head that the agent began to delete', async () => {
  const gateway = { id: 'gateway', tags: gatewayInstanceTags(ID, 1), state: 'running' } as Instance
  const head = { id: 'head', tags: { name: 'head', agent: ID }, state: 'ending' } as Instance
  const servers = new Map([gateway, head].map((one) => [one.id, one]))
  const api = {
    list: async () => [...servers.values()].filter(({ state }) => state !== 'ending'),
    get: async (id: string) => servers.get(id),
    async delete(id: string) {
      const server = servers.get(id)
      if (server?.state === 'running') servers.set(id, { ...server, state: 'ending' })
      else servers.delete(id)
    },
    release: async () => undefined,
    volumes: { list: async () => [] },
  }
  const account = { cloud: 'site', api, infrastructure: { list: async () => [] } } as unknown as AccountApis
  const deps = { clock: createVirtualClock(), signal: new AbortController().signal }
  const removal = removeGateway(deps, account, ID, () => undefined, { instances: [gateway], machines: [head] })
  await deps.clock.advance(MINUTE_MS)
  expect([...servers.keys()]).toEqual([])
  await removal
})

test('an instance that a list has left out is deleted once it blocks the infrastructure', async () => {
  const servers = [{ id: 'gateway', tags: gatewayInstanceTags(ID, 1), state: 'stopped' } as Instance]
  const profiles = [{ kind: 'profile', id: 'p', name: 'p', gateway: ID }]
  let isListed = false
  const api = {
    list: async () => (isListed ? [...servers] : []),
    get: async () => servers[0],
    delete: async () => void servers.pop(),
    release: async () => undefined,
    volumes: { list: async () => [] },
  }
  const infrastructure = {
    list: async () => [...profiles],
    async delete() {
      isListed = true
      if (servers.length > 0) throw new CloudError('conflict', 'The profile p is still in use')
      profiles.pop()
    },
  }
  const account = { cloud: 'site', api, infrastructure } as unknown as AccountApis
  const deps = { clock: createVirtualClock(), signal: new AbortController().signal }
  const removal = removeGateway(deps, account, ID, () => undefined)
  await deps.clock.advance(MINUTE_MS)
  expect([servers, profiles]).toEqual([[], []])
  await removal
})
