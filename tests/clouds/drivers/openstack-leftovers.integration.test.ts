import { FOREIGN_AGENT } from '@muster/cloud-agent/simulator/foreign-resources.ts'
import type { CreateRequest } from '@muster/clouds/cloud/cloud.ts'
import { ownTag } from '@muster/clouds/cloud/gateway-names.ts'
import type { InfrastructureSpec } from '@muster/clouds/cloud/infrastructure.ts'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { openOpenstackInfrastructure } from '@muster/clouds/drivers/openstack/infrastructure/openstack-infrastructure.ts'
import { openOpenstackCloud } from '@muster/clouds/drivers/openstack/openstack-cloud.ts'
import { OPENSTACK_FIELDS } from '@muster/clouds/drivers/openstack/openstack-settings.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { OPENSTACK_FLAVOR, OPENSTACK_IMAGE } from '../fakes/openstack-compute.ts'
import { FOREIGN_ADDRESS, openstackUserVariables, startOpenstackServer } from '../fakes/openstack-server.ts'
import { newVolumeId } from '../fakes/openstack-volume.ts'
import type { NeutronKind } from '../fakes/openstack-world.ts'
import { deleted, newOrder, running } from './instance-steps.ts'
import { volumeSteps } from './volume-conformance.ts'

/* In a shared OpenStack project, Muster leaves nothing billed behind, and takes nothing that belongs to others. */

const GATEWAY = 'gw0123456789'
const NAME = `muster-${GATEWAY}`
const MACHINE = { flavor: OPENSTACK_FLAVOR, image: OPENSTACK_IMAGE }
const SPEC: InfrastructureSpec = {
  gateway: GATEWAY,
  hasCoordinator: true,
  isOpen: false,
  sshFrom: ['192.0.2.0/24'],
  mayCopyCredential: false,
}
const { signal } = new AbortController()

async function startProject(settings = {}) {
  const server = await startOpenstackServer()
  onTestFinished(() => server.close())
  const context = { clock: systemClock, environment: openstackUserVariables(server) }
  const openCloud = (more = {}) =>
    openOpenstackCloud(decodeSettings(OPENSTACK_FIELDS, { ...settings, ...more }), context)
  const infrastructure = await openOpenstackInfrastructure(settings, context)
  const cloud = await openCloud()
  const listOwn = async () => (await infrastructure.list(signal)).filter(({ gateway }) => gateway !== FOREIGN_AGENT)
  const create = (spec = {}) => infrastructure.create({ ...SPEC, ...spec }, () => undefined, signal)
  return {
    server,
    cloud,
    infrastructure,
    listOwn,
    create,
    rows: (kind: NeutronKind) => [...server.neutron[kind].values()],
    async launch(change: Partial<CreateRequest> = {}) {
      const order = { ...newOrder(MACHINE, GATEWAY), ...change }
      return { order, ...(await running(cloud, await cloud.create(order, signal), signal)) }
    },
    /** Creates the gateway's network and instance, and returns its public address. */
    async up() {
      const own = await openCloud((await create()).gatewaySettings)
      const { id } = await running(own, await own.create(newOrder(MACHINE, ownTag(GATEWAY)), signal), signal)
      return { id, address: (await infrastructure.expose(SPEC, id, signal)).public }
    },
    async removeAll() {
      for (const resource of await listOwn()) await infrastructure.delete(resource, signal)
    },
  }
}

describe('a root volume', () => {
  test('is not made, and so not billed, if the flavor has a disk', async () => {
    const { server, cloud, launch } = await startProject()
    const { id, order } = await launch()
    expect(server.volumes.all()).toEqual([])
    expect(await cloud.find(order.tags, undefined, signal)).toMatchObject([{ id }])
  })

  test('is deleted with its server, unlike a data volume, which no later removal lists either', async () => {
    const { server, cloud, launch, listOwn } = await startProject({ boot_volume: 'true' })
    const { id } = await launch()
    const steps = volumeSteps({ cloud, ...MACHINE }, signal)
    const data = await steps.create()
    await steps.attach(data.id, id)
    expect(server.volumes.all()).toHaveLength(2)
    await deleted(cloud, id, signal)
    expect(await listOwn()).toEqual([])
    expect(server.volumes.all()).toMatchObject([{ id: data.id }])
  })

  test('that Nova leaves behind is found, and deleted once its snapshots are gone', async () => {
    const { server, cloud, launch, listOwn, removeAll } = await startProject({ boot_volume: 'true' })
    const { id } = await launch()
    const [volume = ''] = server.volumes.of(id).map((one) => one.id)
    server.snapshotted.add(volume)
    await cloud.delete(id, signal)
    await deleted(cloud, id, signal)
    expect(await listOwn()).toMatchObject([{ kind: 'root volume', id: volume, gateway: GATEWAY }])
    await expect(removeAll()).rejects.toThrow('it has snapshots')
    server.snapshotted.clear()
    await expect(removeAll()).rejects.toMatchObject({ code: 'conflict' })
    server.tick(60_000)
    expect(server.volumes.all()).toEqual([])
  })

  test('that cannot be tagged does not keep its server running, and neither do ports that cannot be listed', async () => {
    const { server, cloud, launch } = await startProject({ boot_volume: 'true' })
    const { id } = await launch()
    for (const request of [/ports\?device_id/, /metadata$/]) void server.failNext('status 503', request)
    await cloud.delete(id, signal)
    server.tick(60_000)
    expect(server.machines()).toEqual([])
  })

  test('is not confused with a volume that was restored from its backup', async () => {
    const { server, cloud, launch, listOwn } = await startProject({ boot_volume: 'true' })
    const { id } = await launch()
    const [volume] = server.volumes.of(id)
    await deleted(cloud, id, signal)
    server.volumes.add(newVolumeId, { metadata: volume?.request['metadata'] }, 1)
    expect(await listOwn()).toEqual([])
  })

  test('is no leftover while somebody has attached it to another server', async () => {
    const { server, cloud, launch, listOwn } = await startProject({ boot_volume: 'true' })
    const [first, rescue] = [await launch(), await launch()]
    const [volume] = server.volumes.of(first.id)
    server.snapshotted.add(volume?.id ?? '')
    await deleted(cloud, first.id, signal)
    Object.assign(volume ?? {}, { attachment: { machine: rescue.id, slot: 2 } })
    expect(await listOwn()).toEqual([])
  })
})

describe("a machine's ports and floating IPs", () => {
  test('a port is released by its name if its reservation was lost, and by its ID if it was renamed', async () => {
    const { server, cloud, launch, rows } = await startProject()
    const [lost, renamed] = [await launch({ isPublic: true }), await launch()]
    Object.assign(rows('port').find(({ name }) => name === renamed.tags?.name) ?? {}, { name: 'renamed' })
    await cloud.release(lost.order.tags, undefined, signal)
    await cloud.release(renamed.order.tags, renamed.order.kept(), signal)
    expect(server.networkParts()).toEqual([])
  })

  test('a deletion keeps the address and the port that the user has added to the server', async () => {
    const { server, cloud, launch } = await startProject()
    const { id } = await launch()
    const address = server.addRow('floatingip', { port_id: server.require(id).request.port })
    server.addRow('port', { name: 'storage', device_id: id })
    await deleted(cloud, id, signal)
    expect(server.networkParts()).toEqual(['storage', address.id])
  })

  test("a preferred address is freed only from the same agent's unused port", async () => {
    const { server, launch } = await startProject()
    const { order } = await launch()
    const leftover = { name: order.tags.name, description: `Muster, agent ${GATEWAY}` }
    const unrelated = server.addRow('port', leftover)
    const handMade = server.addRow('port', { ...leftover, name: 'reserved', fixed_ips: [{ ip_address: '10.0.200.2' }] })
    for (const preferredAddress of [FOREIGN_ADDRESS, '10.0.200.2'])
      expect((await launch({ preferredAddress })).addresses).not.toContain(preferredAddress)
    expect([...server.neutron.port.keys()]).toEqual(expect.arrayContaining([unrelated.id, handMade.id]))
  })

  test('the configured floating IP is used only while it is free', async () => {
    const { server, infrastructure, up } = await startProject({ floating_ip: '198.51.100.200' })
    server.addRow('floatingip', {})
    const requested = server.addRow('floatingip', {
      floating_ip_address: '198.51.100.200',
      description: 'reserved',
      port_id: 'web',
    })
    await expect(infrastructure.create(SPEC, () => undefined, signal)).rejects.toThrow('is not a free floating IP')
    requested['port_id'] = null
    expect((await up()).address).toBe('198.51.100.200')
  })

  test('a free address that somebody attaches in the meantime stays theirs', async () => {
    const { server, launch } = await startProject()
    const address = server.addRow('floatingip', { revision_number: 1 })
    void server
      .failNext('status 200', /floatingips\?/)
      .then(() => Object.assign(address, { port_id: 'web', revision_number: 2 }))
    await expect(launch({ isPublic: true })).rejects.toThrow()
    expect(address['port_id']).toBe('web')
  })

  test("a public machine reuses a free address, but a guest's does not", async () => {
    const { server, launch } = await startProject({ guest_security_groups: 'ssh' })
    const kept = [
      { dns_name: 'www' },
      { tags: ['keep'] },
      { description: 'reserved' },
      { router_id: 'forwards-ports' },
      { floating_network_id: 'other-pool' },
      { project_id: 'other-project' },
    ].map((fields) => server.addRow('floatingip', fields))
    const free = server.addRow('floatingip', {})
    expect((await launch({ isPublic: true, isGuest: true })).addresses).not.toContain(free['floating_ip_address'])
    expect((await launch({ isPublic: true })).addresses).toContain(free['floating_ip_address'])
    expect((await launch({ isPublic: true })).addresses).toHaveLength(2)
    expect(kept.filter(({ port_id }) => port_id !== undefined)).toEqual([])
  })
})

describe("a gateway's infrastructure", () => {
  test('includes a port that a launch left behind, but none that is in use, and nothing of another project', async () => {
    const { server, launch, listOwn } = await startProject()
    server.addRow('network', { name: NAME, project_id: 'other-project', shared: true })
    server.addRow('floatingip', { description: NAME, project_id: 'other-project' })
    const { id, order } = await launch()
    server.addRow('port', {
      name: order.tags.name,
      description: `Muster, agent ${GATEWAY}`,
      project_id: 'other-project',
    })
    expect(await listOwn()).toEqual([])
    server.remove(server.require(id))
    server.tick(60_000)
    expect(await listOwn()).toMatchObject([{ kind: 'port', name: order.tags.name, gateway: GATEWAY }])
  })

  test("takes the project's free floating IP, finds it again, and gives it back", async () => {
    const { server, cloud, up, removeAll } = await startProject()
    const free = server.addRow('floatingip', {})
    for (const _ of ['first', 'rebuilt']) {
      const { id, address } = await up()
      expect(address).toBe(free['floating_ip_address'])
      await deleted(cloud, id, signal)
    }
    await removeAll()
    expect(server.neutron.floatingip.get(free.id)).toMatchObject({ tags: [] })
  })

  test('does not take its floating IP back from a server to which the user has moved it', async () => {
    const { server, cloud, up, rows } = await startProject()
    const first = await up()
    await deleted(cloud, first.id, signal)
    const port_id = server.addRow('port', { name: '', device_id: 'web' }).id
    const moved = Object.assign(rows('floatingip').find(({ description }) => description === NAME) ?? {}, { port_id })
    expect((await up()).address).not.toBe(first.address)
    expect(moved.port_id).toBe(port_id)
  })

  test("stays connected while the user's own server is in its network", async () => {
    const { server, create, removeAll, rows } = await startProject()
    server.addRow('port', {
      name: 'web',
      network_id: (await create()).gatewaySettings['network'],
      device_owner: 'compute:nova',
    })
    await expect(removeAll()).rejects.toMatchObject({ code: 'conflict' })
    expect(rows('port').filter(({ device_owner }) => device_owner === 'network:router_interface')).toHaveLength(1)
  })

  test("is open only for ssh until it has a second cloud, closes again, and keeps the user's own rule", async () => {
    const { server, create, rows } = await startProject()
    const openPorts = async (spec: Partial<InfrastructureSpec>) => {
      await create(spec)
      const fromOutside = rows('security_group_rule').filter(({ remote_ip_prefix }) => remote_ip_prefix !== undefined)
      return fromOutside.map(({ remote_ip_prefix, port_range_min }) => `${port_range_min} from ${remote_ip_prefix}`)
    }
    expect(await openPorts({})).toEqual(['22 from 192.0.2.0/24'])
    const [rule] = rows('security_group_rule').filter(({ remote_ip_prefix }) => remote_ip_prefix !== undefined)
    const { id: _, ...fields } = rule ?? { id: '' }
    server.addRow('security_group_rule', { ...fields, description: 'mine', port_range_min: 80, port_range_max: 80 })
    const withCoordinator = await openPorts({ isOpen: true })
    expect((await openPorts({ isOpen: true, hasCoordinator: false })).length).toBe(withCoordinator.length - 2)
    expect(await openPorts({ sshFrom: ['198.51.100.0/24'] })).toEqual([
      '80 from 192.0.2.0/24',
      '22 from 198.51.100.0/24',
    ])
  })
})

describe("a gateway's credential", () => {
  const own = (server: Awaited<ReturnType<typeof startOpenstackServer>>) =>
    [...server.credentials.values()].filter(({ name }) => String(name).startsWith(NAME))

  test('is restricted and expires, and its predecessor is revoked only on request', async () => {
    const { server, infrastructure } = await startProject()
    server.giveRole('admin member')
    await infrastructure.issueCredential(SPEC, '', signal)
    const second = await infrastructure.issueCredential(SPEC, '', signal)
    expect(own(server)).toHaveLength(2)
    await second.revokeEarlier?.(signal)
    expect(own(server)).toMatchObject([{ name: `${NAME}-2`, unrestricted: false, roles: [{ name: 'member' }] }])
    expect(Date.parse(`${own(server)[0]?.['expires_at']}Z`) - systemClock.now()).toBeLessThanOrEqual(730 * DAY_MS)
  })

  test.each([{ project_id: 'other-project' }, { description: 'Muster gateway in region east' }])(
    'with %j is not this one',
    async (change) => {
      const { server, infrastructure, listOwn } = await startProject()
      await infrastructure.issueCredential(SPEC, '', signal)
      Object.assign(own(server)[0] ?? {}, change)
      expect(await listOwn()).toEqual([])
    },
  )

  test("is no copy of the user's password if Keystone only fails for a moment", async () => {
    const { server, infrastructure } = await startProject()
    void server.failNext('status 503', /unrestricted/)
    const issuing = infrastructure.issueCredential({ ...SPEC, mayCopyCredential: true }, '', signal)
    await expect(issuing).rejects.toThrow()
  })

  test("is a copy of the user's password only if she has agreed", async () => {
    const { server, infrastructure } = await startProject()
    server.forbiddenActions.add('create_application_credential')
    await expect(infrastructure.issueCredential(SPEC, '', signal)).rejects.toMatchObject({ code: 'denied' })
    const { files } = await infrastructure.issueCredential({ ...SPEC, mayCopyCredential: true }, '', signal)
    expect(
      Object.values(files)
        .map((file) => file.reveal())
        .join(),
    ).toContain('played-password')
  })
})
