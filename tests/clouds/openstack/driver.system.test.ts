import { randomUUID } from 'node:crypto'
import { createOpenstackCloud } from '@muster/clouds/drivers/openstack/openstack-cloud.ts'
import { credentialsFrom, type OpenstackVariables } from '@muster/clouds/drivers/openstack/openstack-credentials.ts'
import { OPENSTACK_FIELDS } from '@muster/clouds/drivers/openstack/openstack-settings.ts'
import { createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { until } from '../../until.ts'
import { describeCloud } from '../drivers/conformance.ts'
import { newOrder, retryIfUnavailable, running } from '../drivers/instance-steps.ts'
import { newVolume, volumeSteps } from '../drivers/volume-conformance.ts'
import { PEOPLE, PROJECT } from './accounts.ts'
import { FLAVOR_ID, IMAGE } from './catalog.ts'
import { SERVICE_URLS } from './configuration.ts'
import { createCredential, openProject } from './project.ts'
import { signIn } from './request.ts'

const signal = AbortSignal.timeout(60 * 60_000)

function openCloud(variables: OpenstackVariables, text = '') {
  const settings = decodeConfigText(text, 'openstack.conf', OPENSTACK_FIELDS)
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
  const openWith = (text: string, line = '') =>
    openCloud({ OS_APPLICATION_CREDENTIAL_ID: id, OS_APPLICATION_CREDENTIAL_SECRET: text }, line)
  const call = await signIn({ name: 'alice', password: PEOPLE.alice.password, project: PROJECT })
  const act = (action: string) => (server: string) =>
    call('compute', 'POST', `/servers/${server}/action`, { [action]: null })
  const addGroup = async (name: string, ...rules: readonly object[]) => {
    const { security_group: group } = await call<{ security_group: { id: string } }>(
      'network',
      'POST',
      '/v2.0/security-groups',
      { security_group: { name } },
    )
    for (const rule of rules) {
      const inbound = { ...rule, direction: 'ingress', security_group_id: group.id }
      await call('network', 'POST', '/v2.0/security-group-rules', { security_group_rule: inbound })
    }
  }
  const port = (protocol: string, number: number) => ({ protocol, port_range_min: number, port_range_max: number })
  await addGroup('closed')
  await addGroup('campus', { remote_ip_prefix: '10.0.0.0/8' }, { ethertype: 'IPv6' })
  await addGroup('head', port('udp', 51_820), port('tcp', 4001), { ...port('tcp', 22), remote_ip_prefix: '192.0.2.7' })
  return {
    ...project,
    cloud: openWith(secret),
    flavor: FLAVOR_ID,
    image: await findImage(),
    withWrongCredentials: openWith('wrong'),
    // The fake hypervisor boots nothing, but nova records each action.
    bootOf: (server) => call('compute', 'GET', `/servers/${server}/os-instance-actions`),
    interruptions: {
      'a stop': act('os-stop'),
      'a pause': act('pause'),
      'a suspension': act('suspend'),
      shelving: act('shelve'),
    },
    protection: { message: /is locked/, set: (server, isLocked) => act(isLocked ? 'lock' : 'unlock')(server) },
    volumes: {
      leftovers: async () =>
        (await call<{ volumes: readonly { id: string }[] }>('volume', 'GET', '/volumes')).volumes.map(({ id }) => id),
      limit: (gigabytes = -1) =>
        project.call('volume', 'PUT', `/os-quota-sets/${project.id}`, { quota_set: { gigabytes } }),
    },
    mistakes: {
      lines: [
        'network = gone',
        'public_network = inside',
        'security_groups = gone',
        'security_groups = closed',
        'volume_type = gone',
        'volume_zone = gone',
      ],
      firewalls: { private: 'security_groups = default, campus', public: 'security_groups = default, head' },
      open: (line) => openWith(secret, line),
    },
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

describe('the driver of a real Cinder', () => {
  const start = async () => {
    const bed = { cloud: openAs('alice'), flavor: FLAVOR_ID, image: await findImage() }
    return { ...bed, project: await openProject(), steps: volumeSteps(bed, signal) }
  }

  test('attaches a volume to only one of two servers that request it at once', async () => {
    const { cloud, steps } = await start()
    const volume = await steps.create()
    const machines = [await steps.launch(volume), await steps.launch(volume)]
    for (const { id } of machines) await running(cloud, id, signal)
    const outcomes = await Promise.allSettled(
      machines.map(({ id }) => openAs('alice').volumes.attach(volume.id, id, signal)),
    )
    const winners = machines.filter((_, at) => outcomes[at]?.status === 'fulfilled').map(({ id }) => id)
    expect(winners).toHaveLength(1)
    await steps.attach(volume.id, winners[0] ?? '')
    expect((await steps.ready(volume.id)).attachments.map(({ instance }) => instance)).toEqual(winners)
    for (const machine of machines) await machine.end()
    await steps.delete(volume.id)
  })

  test('frees a volume that is reserved for a server that is gone', async () => {
    const { project, steps } = await start()
    const { id } = await steps.create()
    const gone = randomUUID()
    const call = await signIn({ name: 'alice', password: PEOPLE.alice.password, project: PROJECT })
    await call('volume', 'POST', `/${project.id}/attachments`, { attachment: { volume_uuid: id, instance_uuid: gone } })
    expect(await steps.ready(id)).toMatchObject({ attachments: [{ instance: gone, state: 'attaching' }] })
    expect(await steps.detach(id, gone)).toMatchObject({ attachments: [] })
    await steps.delete(id)
  })

  test('reports why a volume has not grown, although Cinder accepted the request', async () => {
    const { cloud, project, steps } = await start()
    const { id } = await steps.create()
    const backend = { host: 'fake1@fake', binary: 'cinder-volume' }
    const enable = () => project.call('volume', 'PUT', '/os-services/enable', backend)
    onTestFinished(async () => void (await enable()))
    await project.call('volume', 'PUT', '/os-services/disable', backend)
    const growing = until('it is refused', () =>
      cloud.volumes
        .grow(id, 2, signal)
        .catch(retryIfUnavailable)
        .then(() => undefined),
    )
    await expect(growing).rejects.toMatchObject({ code: 'capacity', message: expect.stringContaining('extend volume') })
    await enable()
    await until('it has grown', async () => {
      await cloud.volumes.grow(id, 2, signal).catch(() => undefined)
      return (await steps.ready(id)).sizeGiB === 2 || undefined
    })
    await steps.delete(id)
  })

  test('reports the limit on the size of one volume as a quota', async () => {
    const { project, ...bed } = await start()
    const limit = (per_volume_gigabytes: number) =>
      project.call('volume', 'PUT', `/os-quota-sets/${project.id}`, { quota_set: { per_volume_gigabytes } })
    onTestFinished(async () => void (await limit(-1)))
    await limit(2)
    const refusal = bed.cloud.volumes.create({ ...newVolume(bed), sizeGiB: 3 }, signal)
    await expect(refusal).rejects.toMatchObject({ code: 'quota' })
  })
})
