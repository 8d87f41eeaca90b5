import { readFileSync } from 'node:fs'
import { gatewayInstanceTags } from '@muster/clouds/cloud/gateway-names.ts'
import type { DriverSettings, InfrastructureSpec } from '@muster/clouds/cloud/infrastructure.ts'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { createImageServers } from '@muster/clouds/drivers/incus/image-servers.ts'
import { createIncusClient } from '@muster/clouds/drivers/incus/incus-client.ts'
import { createIncusCloud } from '@muster/clouds/drivers/incus/incus-cloud.ts'
import { createIncusInfrastructure } from '@muster/clouds/drivers/incus/incus-infrastructure.ts'
import { INCUS_FIELDS } from '@muster/clouds/drivers/incus/incus-settings.ts'
import { createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { systemClock as clock } from '@muster/runtime/time/clock.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { describeInfrastructure } from '../clouds/drivers/infrastructure-conformance.ts'
import { CONTROL_GATEWAY } from '../clouds/lxd/networks.ts'
import { startProgram } from '../program.ts'
import { until } from '../until.ts'
import { SITE_URL, type Site, startSite } from './site.ts'

const signal = AbortSignal.timeout(30 * 60_000)
const SPEC: InfrastructureSpec = {
  gateway: 'gw0123456789',
  hasCoordinator: true,
  isOpen: true,
  sshFrom: ['0.0.0.0/0'],
  mayCopyCredential: false,
}
const PLAIN = { isPublic: false, isSpot: false, reservation: undefined, reserve: async () => {} }
let site: Site

/** Connects with a client certificate, or else as an administrator. */
function open(project: string, pem?: string) {
  const [{ socketPath, fingerprint }] = site.clouds
  const client =
    pem === undefined
      ? createIncusClient(
          'http://incus',
          project,
          createCloudHttp({ clock, socketPath: `${site.folder}/lxd/unix.socket` }),
        )
      : createIncusClient(
          SITE_URL,
          project,
          createCloudHttp({ clock, socketPath, fingerprint, clientCertificate: { certificate: pem, key: pem } }),
        )
  const given = { endpoint: SITE_URL, project, fingerprint }
  const images = createImageServers([], 'container', createCloudHttp({ clock }), clock)
  return {
    infrastructure: (more: DriverSettings = {}) => createIncusInfrastructure(client, { ...given, ...more }, clock),
    cloud: (more: DriverSettings = {}) =>
      createIncusCloud(client, decodeSettings(INCUS_FIELDS, { ...given, ...more }), images),
  }
}

/** Starts a gateway, and waits until its sshd answers in the control network. */
async function startGateway(account: ReturnType<typeof open>, generation: number, more: DriverSettings = {}) {
  const infrastructure = account.infrastructure(more)
  const cloud = account.cloud({ ...more, ...(await infrastructure.create(SPEC, () => {}, signal)).gatewaySettings })
  const image = (await cloud.catalog(signal)).images[0]?.id ?? ''
  const tags = gatewayInstanceTags(SPEC.gateway, generation)
  const request = { ...PLAIN, tags, image, flavor: 'micro', userData: new Secret('#cloud-config\n') }
  const instance = await cloud.create(request, signal)
  const addresses = await infrastructure.expose(SPEC, instance, signal)
  expect(await infrastructure.expose(SPEC, instance, signal)).toEqual(addresses)
  const scan = ['ssh-keyscan', '-p', String(addresses.ports?.ssh), addresses.public]
  await until('sshd to answer', async () => {
    const { stdout } = await startProgram('ip', ['netns', 'exec', site.control.namespace, ...scan]).ended
    return stdout.includes('ssh-ed25519') || undefined
  })
  return { addresses, instance, remove: () => cloud.delete(instance, signal) }
}

describe('on a real LXD', { tags: ['lxd-clouds'], timeout: 600_000 }, () => {
  beforeAll(async () => {
    site = await startSite()
  }, 900_000)
  afterAll(() => site?.[Symbol.asyncDispose]())

  describeInfrastructure('incus', 'real', async () => ({
    settings: { endpoint: `unix:${site.folder}/lxd/unix.socket`, project: 'cloud-b' },
    flavor: 'micro',
    image: (await open('cloud-b').cloud().catalog(signal)).images[0]?.id ?? '',
    inventory: () => site.inventory(),
  }))

  test('an administrator without a network gets a bridge and a narrow certificate, and all of it is removed', async () => {
    await site.lxc(['profile', 'device', 'remove', 'default', 'eth0', '--project', 'cloud-b'])
    const before = await site.inventory()
    const account = open('cloud-b')
    const infrastructure = account.infrastructure()
    const actions = async () => (await infrastructure.plan(SPEC, signal)).resources.map(({ action }) => action)
    expect(await actions()).toEqual(['create', 'create', 'create'])
    expect(await site.inventory()).toEqual(before)

    const gateway = await startGateway(account, 1)
    const issue = () => infrastructure.issueCredential(SPEC, gateway.instance, signal)
    const issued = [await issue(), await issue()] as const
    const [earlier = '', pem = ''] = issued.map(({ files }) => files['client.pem']?.reveal())
    expect(await open('cloud-b', earlier).cloud().list(signal)).toHaveLength(1)
    await issued[1].revokeEarlier?.(signal)
    expect(await open('cloud-b', pem).cloud().list(signal)).toHaveLength(1)
    await expect(open('cloud-a', pem).cloud().list(signal)).rejects.toMatchObject({ code: 'denied' })
    await expect(open('cloud-b', earlier).cloud().list(signal)).rejects.toMatchObject({ code: 'auth' })
    expect(await actions()).toEqual(['keep', 'keep', 'keep'])
    expect(await open('cloud-a').infrastructure().list(signal)).toEqual([])

    const resources = await infrastructure.list(signal)
    for (const resource of resources.slice(1))
      await expect(infrastructure.delete(resource, signal)).rejects.toMatchObject({ code: 'conflict' })
    await gateway.remove()
    for (const resource of [...resources, ...resources]) await infrastructure.delete(resource, signal)
    expect(await site.inventory()).toEqual(before)
  })

  test("a project's user must agree to a copy of her certificate, and a rebuilt gateway keeps its addresses", async () => {
    const { name, credentials } = site.clouds[0]
    const pem = readFileSync(credentials, 'utf8')
    const account = open(name, pem)
    const settings = { credentials, network: name }
    const infrastructure = account.infrastructure(settings)
    expect(await infrastructure.plan(SPEC, signal)).toMatchObject({ problems: [], credential: { isCopy: true } })
    await expect(infrastructure.issueCredential(SPEC, '', signal)).rejects.toMatchObject({ code: 'denied' })
    const copy = await infrastructure.issueCredential({ ...SPEC, mayCopyCredential: true }, '', signal)
    expect(copy.files['client.pem']?.reveal()).toBe(pem)

    const first = await startGateway(account, 1, settings)
    expect(first.addresses.public).toBe(CONTROL_GATEWAY)
    await first.remove()
    expect((await startGateway(account, 2, settings)).addresses).toEqual(first.addresses)
  })
})
