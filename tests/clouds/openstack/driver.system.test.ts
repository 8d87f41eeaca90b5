import { createOpenstackCloud } from '@muster/cloud-agent/drivers/openstack/openstack-cloud.ts'
import {
  credentialsFrom,
  type OpenstackVariables,
} from '@muster/cloud-agent/drivers/openstack/openstack-credentials.ts'
import { OPENSTACK_FIELDS } from '@muster/cloud-agent/drivers/openstack/openstack-settings.ts'
import { createCloudHttp } from '@muster/cloud-agent/http/cloud-http.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, test } from 'vitest'
import { until } from '../../until.ts'
import { describeCloud, newOrder } from '../drivers/conformance.ts'
import { PEOPLE, PROJECT } from './accounts.ts'
import { FLAVOR_ID, IMAGE } from './catalog.ts'
import { SERVICE_URLS } from './configuration.ts'
import { createCredential, openProject } from './project.ts'

const signal = AbortSignal.timeout(15 * 60_000)

function openCloud(variables: OpenstackVariables) {
  const settings = decodeConfigText('', 'openstack.conf', OPENSTACK_FIELDS)
  const credentials = credentialsFrom({ OS_AUTH_URL: SERVICE_URLS.identity, ...variables }, 'the test')
  return createOpenstackCloud(credentials, settings, createCloudHttp({ clock: systemClock }))
}

function openAs(name: keyof typeof PEOPLE) {
  return openCloud({ OS_USERNAME: name, OS_PASSWORD: PEOPLE[name].password, OS_PROJECT_NAME: PROJECT })
}

async function findImage(): Promise<string> {
  const { images } = await openAs('alice').catalog(signal)
  return images.find(({ name }) => name === IMAGE)?.id ?? ''
}

describeCloud('a real OpenStack', async () => {
  const project = await openProject()
  const { id, secret } = await createCredential()
  const openWith = (text: string) =>
    openCloud({ OS_APPLICATION_CREDENTIAL_ID: id, OS_APPLICATION_CREDENTIAL_SECRET: text })
  return {
    ...project,
    cloud: openWith(secret),
    flavor: FLAVOR_ID,
    image: await findImage(),
    withWrongCredentials: openWith('wrong'),
    close: async () => undefined,
  }
})

describe('the driver of a real OpenStack', () => {
  test('assigns a floating IP to a public machine and releases it', async () => {
    const project = await openProject()
    const cloud = openAs('alice')
    const order = { ...newOrder({ flavor: FLAVOR_ID, image: await findImage() }), isPublic: true }
    const id = await cloud.create(order, signal)
    const [inside, outside] = await until('both addresses', async () => {
      const addresses = (await cloud.get(id, signal))?.addresses ?? []
      return addresses.length === 2 ? addresses : undefined
    })
    expect(inside).toMatch(/^10\.77\.0\./)
    expect(outside).toMatch(/^198\.51\.100\./)
    await cloud.delete(id, signal)
    await until('it is gone', async () => ((await cloud.get(id, signal)) === undefined ? true : undefined))
    await cloud.release(order.tags, order.kept(), signal)
    expect(await project.leftovers()).toEqual([])
  })

  test('names the missing role for a read-only user and leaves nothing behind', async () => {
    const project = await openProject()
    const order = newOrder({ flavor: FLAVOR_ID, image: await findImage() })
    const refusal = openAs('rita').create(order, signal)
    await expect(refusal).rejects.toMatchObject({ code: 'denied', hint: expect.stringContaining('`member`') })
    expect(await project.leftovers()).toEqual([])
  })
})
