import { withoutForeign } from '@muster/cloud-agent/simulator/foreign-resources.ts'
import { createOpenstackCloud } from '@muster/clouds/drivers/openstack/openstack-cloud.ts'
import { credentialsFrom, type OpenstackVariables } from '@muster/clouds/drivers/openstack/openstack-credentials.ts'
import { OPENSTACK_FIELDS } from '@muster/clouds/drivers/openstack/openstack-settings.ts'
import { createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { until } from '../../until.ts'
import { OPENSTACK_FLAVOR, OPENSTACK_IMAGE } from '../fakes/openstack-compute.ts'
import {
  OPENSTACK_CREDENTIAL,
  type OpenstackServer,
  openstackUserVariables,
  startOpenstackServer,
} from '../fakes/openstack-server.ts'
import { PROJECT_ID } from '../fakes/openstack-world.ts'
import { describeBadResponses } from './bad-responses.ts'
import { chosenImage } from './chosen-image.ts'
import { describeCloud } from './conformance.ts'
import { fakeHooks, fakeVolumeHooks } from './fake-hooks.ts'
import { deleted, isGone, newOrder, running } from './instance-steps.ts'
import { newVolume, volumeSteps } from './volume-conformance.ts'

const MACHINE = { flavor: OPENSTACK_FLAVOR, image: OPENSTACK_IMAGE }
const signal = AbortSignal.timeout(600_000)

function credentialVariables({ url }: OpenstackServer, secret = OPENSTACK_CREDENTIAL.secret): OpenstackVariables {
  return {
    OS_AUTH_URL: `${url}/identity`,
    OS_APPLICATION_CREDENTIAL_ID: OPENSTACK_CREDENTIAL.id,
    OS_APPLICATION_CREDENTIAL_SECRET: secret,
  }
}

function openCloud(variables: OpenstackVariables, clock: Clock = systemClock, text = '') {
  const settings = decodeConfigText(text, 'openstack.conf', OPENSTACK_FIELDS)
  return createOpenstackCloud(credentialsFrom(variables, 'the test'), settings, createCloudHttp({ clock }))
}

describeCloud('OpenStack', async () => {
  const server = await startOpenstackServer()
  return {
    cloud: openCloud(credentialVariables(server)),
    ...MACHINE,
    userDataOf: async (id) => Buffer.from(server.get(id)?.request.user_data ?? '', 'base64').toString('utf8'),
    leftovers: async () => [...server.machines().map(({ id }) => id), ...server.networkParts()],
    limitInstances: async (count) => server.limit(count),
    withWrongCredentials: openCloud(credentialVariables(server, 'wrong')),
    ...fakeHooks(server, ['SHUTOFF', 'PAUSED', 'SUSPENDED', 'SHELVED', 'SHELVED_OFFLOADED'], /is locked/),
    volumes: fakeVolumeHooks(server, /\/volumes$/),
    mistakes: {
      // The network `outside` has no subnet.
      lines: [
        'network = gone',
        'network = outside',
        'public_network = inside',
        'security_groups = gone',
        'guest_security_groups = ssh',
        'security_groups = ssh',
        'volume_type = gone',
        'volume_zone = gone',
      ],
      firewalls: { private: '', public: 'security_groups = default, ssh, head' },
      open: (line) => openCloud(credentialVariables(server), systemClock, line),
    },
    faults: {
      dropNextResponse: () => void server.failNext('reset', /compute\/v2.1\/servers$/),
      delayLists: (ms) => server.delayLists(ms),
      failDeletions: (id, deleteError) => void Object.assign(server.require(id), { deleteError }),
      pageSize: (count) => server.pageSize(count),
    },
    close: () => server.close(),
  }
})

describeBadResponses('OpenStack', async () => {
  const server = await startOpenstackServer()
  const open = async (clock: Clock) => openCloud(credentialVariables(server), clock)
  const requests = { creating: /compute\/v2.1\/servers$/, reading: /compute\/v2.1\/servers\// }
  return { server, ...MACHINE, ...requests, refusedClocks: [], open }
})

describe('the OpenStack driver', () => {
  const start = async () => {
    const server = await startOpenstackServer()
    onTestFinished(() => server.close())
    return { server, cloud: openCloud(openstackUserVariables(server)) }
  }

  test("puts a server into its volume's zone only if Cinder has several", async () => {
    const { server, cloud } = await start()
    expect(await volumeSteps({ cloud, ...MACHINE }, signal).create()).toMatchObject({ zone: undefined })
    server.volumeZones.push('east')
    const inEast = openCloud(credentialVariables(server), systemClock, 'volume_zone = east\nvolume_price = 0.04')
    const steps = volumeSteps({ cloud: inEast, ...MACHINE }, signal)
    const volume = await steps.create()
    const { id } = await steps.launch(volume)
    expect(await steps.attach(volume.id, id)).toEqual({ type: 'device', serial: volume.id.slice(0, 20) })
    expect(await inEast.get(id, signal)).toMatchObject({ zone: 'east' })
    expect(await steps.create({ ...newVolume(MACHINE), zone: 'nova' })).toMatchObject({ zone: 'nova' })
    const price = { amount: 0.04, currency: 'EUR' }
    expect(await inEast.volumes.catalog(signal)).toEqual({ price, quota: { volumes: 7, sizeGiB: undefined } })
  })

  test.each([
    [[], 'SHELVED_OFFLOADED'],
    [['shelve'], 'SHUTOFF'],
  ])('with %j forbidden, a deallocated server is %s', async (forbidden, status) => {
    const { server, cloud } = await start()
    for (const action of forbidden) server.forbiddenActions.add(action)
    const steps = volumeSteps({ cloud, ...MACHINE }, signal)
    const { id } = await steps.launch(await steps.create())
    await cloud.stop(id, signal, true)
    expect(server.require(id).stoppedAs).toBe(status)
  })

  test('reuses the address of a server of the same agent once that is gone', async () => {
    const { server, cloud } = await start()
    const preferredAddress = '10.0.0.77'
    const launch = async (agent: string) =>
      running(cloud, await cloud.create({ ...newOrder(MACHINE, agent), preferredAddress }, signal), signal)
    const first = await launch('own')
    expect((await launch('own')).addresses).not.toContain(preferredAddress)
    server.remove(server.require(first.id))
    await until('it is gone', () => isGone(cloud, first.id, signal))
    expect((await launch('other')).addresses).not.toContain(preferredAddress)
    expect((await launch('own')).addresses).toEqual([preferredAddress])
  })

  test('frees a volume that Nova has left attached to a deleted server', async () => {
    const { server, cloud } = await start()
    server.volumes.keepsAttachments = true
    const steps = volumeSteps({ cloud, ...MACHINE }, signal)
    const volume = await steps.create()
    const machine = await steps.launch(volume)
    await steps.attach(volume.id, machine.id)
    await machine.end()
    expect(await steps.ready(volume.id)).toMatchObject({ attachments: [{ instance: machine.id }] })
    expect(await steps.detach(volume.id, machine.id)).toMatchObject({ attachments: [] })
  })

  test("reports Cinder's reason when a volume has not grown", async () => {
    const { server, cloud } = await start()
    const steps = volumeSteps({ cloud, ...MACHINE }, signal)
    const { id } = await steps.create()
    server.fixedVolumes.add(id)
    await expect(steps.grow(id, 2)).rejects.toMatchObject({
      code: 'capacity',
      message: expect.stringContaining('available weighted backend'),
    })
  })

  test('keeps its token, and lists all images again only after a change', async () => {
    const { server, cloud } = await start()
    const poll = async () => (await Promise.all([cloud.catalog(signal), cloud.account(signal)]))[0].images
    for (const _ of [1, 2, 3]) await poll()
    expect(server.targets.filter((target) => /auth\/tokens|images.*limit=1000/.test(target))).toHaveLength(2)
    server.images.push({ id: 'new', name: 'Debian 13', visibility: 'community' })
    expect((await poll()).at(-1)).toMatchObject({ id: 'new', isThirdParty: true })
  })

  test('signs in again when its token is no longer valid', async () => {
    const { server, cloud } = await start()
    const id = await cloud.create(newOrder(MACHINE), signal)
    server.forgetTokens()
    expect(withoutForeign(await cloud.list(signal)).map((one) => one.id)).toEqual([id])
  })

  test('distinguishes a wrong project from a wrong password, and suggests the right project', async () => {
    const { server } = await start()
    const open = (differences: OpenstackVariables) => openCloud({ ...openstackUserVariables(server), ...differences })
    await expect(open({ OS_PROJECT_NAME: 'chemistry' }).account(signal)).rejects.toMatchObject({
      code: 'denied',
      message: expect.stringContaining('no role in project chemistry'),
      hint: expect.stringContaining('Use one of: physics.'),
    })
    await expect(open({ OS_PASSWORD: 'wrong' }).account(signal)).rejects.toMatchObject({ code: 'auth' })
  })

  test('reports the missing role when it has read-only access', async () => {
    const { server, cloud } = await start()
    server.giveRole('reader')
    const hint = expect.stringContaining('`member`')
    await expect(cloud.account(signal)).rejects.toMatchObject({ code: 'denied', hint })
  })

  test('assigns a floating IP to a public machine, and releases it', async () => {
    const { server, cloud } = await start()
    const order = { ...newOrder(MACHINE), isPublic: true }
    const id = await cloud.create(order, signal)
    const { addresses } = await until('it runs', async () => {
      const instance = await cloud.get(id, signal)
      return instance?.state === 'running' ? instance : undefined
    })
    expect(addresses).toEqual([expect.stringMatching(/^10\./), expect.stringMatching(/^198\.51\.100\./)])
    await cloud.delete(id, signal)
    await until('it is gone', async () => ((await cloud.get(id, signal)) === undefined ? true : undefined))
    await cloud.release(order.tags, undefined, signal)
    expect(server.networkParts()).toEqual([])
  })

  test('deletes the port and floating IP of an orphan, for which nobody calls release', async () => {
    const { server, cloud } = await start()
    const kept = newOrder(MACHINE)
    await cloud.create(kept, signal)
    await deleted(cloud, await cloud.create({ ...newOrder(MACHINE), isPublic: true }, signal), signal)
    expect(server.networkParts()).toEqual([kept.tags.name])
  })

  test('does not treat a port as deleted when a proxy responds with 404', async () => {
    const { server, cloud } = await start()
    const order = newOrder(MACHINE)
    await cloud.create(order, signal)
    for (const request of [/ports\?name/, /floatingips\?/, /ports\/0/]) {
      void server.failNext('page 404', request)
      await expect(cloud.release(order.tags, undefined, signal)).rejects.toMatchObject({ code: 'unavailable' })
    }
  })

  test('force-deletes a server that the cloud deletes only softly', async () => {
    const { server, cloud } = await start()
    server.deleteSoftly()
    await deleted(cloud, await cloud.create(newOrder(MACHINE), signal), signal)
    expect(server.machines()).toEqual([])
  })

  test('recovers a server from the error state with a hard reboot', async () => {
    const { server, cloud } = await start()
    const id = await cloud.create(newOrder(MACHINE), signal)
    Object.assign(server.require(id), { removedAt: Number.NEGATIVE_INFINITY, failedDeletion: 'the host crashed' })
    expect(await cloud.get(id, signal)).toMatchObject({ state: 'failed' })
    await cloud.reboot(id, signal)
    await running(cloud, id, signal)
  })

  test("deletes a machine's port in a cloud without floating IPs", async () => {
    const { server, cloud } = await start()
    server.removeRouters()
    const order = newOrder(MACHINE)
    await cloud.create(order, signal)
    await cloud.release(order.tags, order.kept(), signal)
    expect(server.networkParts()).toEqual([])
  })

  test('never resends a create request that already has a port', async () => {
    const { server, cloud } = await start()
    const order = newOrder(MACHINE)
    await cloud.create(order, signal)
    const again = cloud.create({ ...order, reservation: order.kept() }, signal)
    await expect(again).rejects.toMatchObject({ code: 'ambiguous' })
    expect(server.machines()).toHaveLength(1)
  })

  test('finds a machine by its port while lists omit it', async () => {
    const { server, cloud } = await start()
    const order = newOrder(MACHINE)
    server.delayLists(240_000)
    const id = await cloud.create(order, signal)
    expect(await cloud.find(order.tags, undefined, signal)).toEqual([])
    expect(await cloud.find(order.tags, order.kept(), signal)).toMatchObject([{ id }])
  })

  test('reports rejected user-data without leaking it', async () => {
    const { cloud } = await start()
    const userData = new Secret('secret '.repeat(10_000))
    const refusal = await cloud.create({ ...newOrder(MACHINE), userData }, signal).catch((error: unknown) => error)
    expect(refusal).toMatchObject({ code: 'invalid', message: expect.stringContaining('attribute user_data') })
    expect((refusal as Error).message).not.toContain(Buffer.from('secret secret').toString('base64').slice(0, 12))
  })
})

test("stock images are the operator's or the project's uploads, by properties or name", async () => {
  const server = await startOpenstackServer()
  onTestFinished(() => server.close())
  const operator = { visibility: 'public', owner: 'operator' }
  const own = { visibility: 'shared', owner: PROJECT_ID }
  const debian = { os_distro: 'debian', os_version: '12' }
  const images = [
    { id: 'old', name: 'Debian 12', ...operator },
    { id: 'new', name: 'Debian 12', ...operator, ...debian },
    { id: 'arm', name: 'Debian 12', ...operator, hw_architecture: 'aarch64' },
    { id: 'gpu', name: 'Debian 12 GPU', ...operator },
    { id: 'installer', name: 'Debian 12', ...operator, disk_format: 'iso' },
    { id: 'snapshot', name: 'Debian 12', ...own, ...debian, image_type: 'snapshot' },
    { id: 'planted', name: 'Debian 12', visibility: 'shared', owner: 'stranger', ...debian },
    { id: 'upload', name: null, ...own, os_distro: 'rocky', os_version: '9.4' },
    { id: 'planted-2', name: 'Debian 13', visibility: 'shared', owner: 'stranger' },
  ]
  server.images.push(...images.map((image, at) => ({ ...image, created_at: `2026-01-0${at + 1}T00:00:00Z` })))
  const cloud = openCloud(credentialVariables(server))
  expect(await chosenImage(cloud, { os: 'debian-12' })).toBe('new')
  expect(await chosenImage(cloud, { os: 'debian-12', architecture: 'arm64' })).toBe('arm')
  expect(await chosenImage(cloud, { os: 'rocky-9' })).toBe('upload')
  // Clusters do not run on Debian 12.
  expect(await chosenImage(cloud, {})).toBe('upload')
  expect(await chosenImage(cloud, { names: { here: 'Debian 12' } })).toBe('new')
  expect(await chosenImage(cloud, { names: { here: 'Debian 13' } })).toContain('belongs to another account')
})

test('the expiry of an application credential is read as UTC', async () => {
  const server = await startOpenstackServer()
  onTestFinished(() => server.close())
  expect(await openCloud(credentialVariables(server)).credentialExpiry?.(signal)).toBe(Date.UTC(2099, 0, 2, 3, 4, 5))
})
