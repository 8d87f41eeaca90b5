import { createCloudstackClient } from '@muster/cloud-agent/drivers/cloudstack/cloudstack-client.ts'
import { createCloudstackCloud } from '@muster/cloud-agent/drivers/cloudstack/cloudstack-cloud.ts'
import { CLOUDSTACK_FIELDS } from '@muster/cloud-agent/drivers/cloudstack/cloudstack-settings.ts'
import { createCloudHttp } from '@muster/cloud-agent/http/cloud-http.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { expect, test } from 'vitest'
import { until } from '../../until.ts'
import {
  CLOUDSTACK_KEYS,
  type CloudstackServer,
  OFFERING,
  startCloudstackServer,
  TEMPLATE,
} from '../fakes/cloudstack-server.ts'
import { describeBadResponses } from './bad-responses.ts'
import { describeCloud, newOrder } from './conformance.ts'

function openCloud({ url }: CloudstackServer, { apikey, secretkey } = CLOUDSTACK_KEYS, clock: Clock = systemClock) {
  const text = `endpoint = ${url}\ncredentials = /nowhere\nflavors = Small Instance 0.05`
  const settings = decodeConfigText(text, 'cloudstack.conf', CLOUDSTACK_FIELDS)
  const readKey = async () => ({ apiKey: apikey, secretKey: new Secret(secretkey) })
  return createCloudstackCloud(createCloudstackClient(url, readKey, createCloudHttp({ clock }), clock), settings)
}

describeCloud('CloudStack', async () => {
  const server = await startCloudstackServer()
  return {
    cloud: openCloud(server),
    flavor: OFFERING,
    image: TEMPLATE,
    async userDataOf(id) {
      const machine = server.machines().find((one) => one.id === id)
      return Buffer.from(machine?.request.request.get('userdata') ?? '', 'base64').toString('utf8')
    },
    leftovers: async () => server.machines().map(({ id }) => id),
    limitInstances: async (count) => server.limit(count),
    withWrongCredentials: openCloud(server, { ...CLOUDSTACK_KEYS, secretkey: 'wrong' }),
    faults: {
      dropNextResponse: () => void server.failNext('reset', /deployVirtualMachine/),
      delayLists: (ms) => server.delayLists(ms),
      pageSize: (count) => server.pageSize(count),
    },
    close: () => server.close(),
  }
})

describeBadResponses('CloudStack', async () => {
  const server = await startCloudstackServer()
  const open = async (clock: Clock) => openCloud(server, CLOUDSTACK_KEYS, clock)
  const requests = { creating: /deployVirtualMachine/, reading: /listVirtualMachines/ }
  return { server, flavor: OFFERING, image: TEMPLATE, ...requests, refusedClocks: [10], open }
})

test('deletes a machine even if the account is not allowed to expunge', async () => {
  const server = await startCloudstackServer()
  try {
    server.forbidExpunge()
    const cloud = openCloud(server)
    const signal = AbortSignal.timeout(300_000)
    const order = newOrder({ flavor: OFFERING, image: TEMPLATE })
    const id = await cloud.create(order, signal)
    await cloud.delete(id, signal)
    await until('it is gone', async () => ((await cloud.get(id, signal)) === undefined ? true : undefined))
    // The name is still taken but no machine has it, so the request cannot be treated as successful.
    await expect(cloud.create(order, signal)).rejects.toMatchObject({ code: 'conflict' })
  } finally {
    await server.close()
  }
})
