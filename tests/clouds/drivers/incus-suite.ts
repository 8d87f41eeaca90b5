import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { createImageServers } from '@muster/clouds/drivers/incus/image-servers.ts'
import { createIncusClient } from '@muster/clouds/drivers/incus/incus-client.ts'
import { createIncusCloud, openIncusCloud } from '@muster/clouds/drivers/incus/incus-cloud.ts'
import { INCUS_FIELDS } from '@muster/clouds/drivers/incus/incus-settings.ts'
import { type CloudHttp, createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { testImage } from '../../image/test-image.ts'
import { until } from '../../until.ts'
import { type ImageServer, startImageServer } from '../lxd/image-server.ts'
import { type LxdCloud, type LxdClouds, startLxdClouds } from '../lxd/lxd-clouds.ts'
import type { Product } from '../lxd/lxd-server.ts'
import { runInInstance } from '../lxd/run-in-instance.ts'
import { addTinyImage } from '../lxd/tiny-image.ts'
import { chosenImage } from './chosen-image.ts'
import { withSetting } from './conformance.ts'
import { type Account, describeEndpoint, startRun } from './endpoints/suite.ts'
import { newOrder } from './instance-steps.ts'
import { volumeSteps } from './volume-conformance.ts'

/** Timeout for building the image. The first run on a host bootstraps a Debian tree. */
const IMAGE_LIMIT_MS = 900_000
const LIMIT = { timeout: 300_000 }
const FLAVORS = 'tiny 1 256MiB, roomy 1 300MiB 4GiB 0.01'

/** Deviations from a correctly configured agent. */
interface Differences {
  /** Another client's credentials file. */
  readonly credentials?: string
  /** An additional or changed setting. */
  readonly line?: string
  readonly spoil?: (http: CloudHttp) => CloudHttp
  readonly imageServer?: ImageServer
}

/** Opens the cloud over the network, as a remote agent would. */
function openCloud(cloud: LxdCloud, differences: Differences = {}): Cloud {
  const { name, url, socketPath, fingerprint } = cloud
  const { credentials = cloud.credentials, spoil, imageServer, line = '' } = differences
  const settings = decodeConfigText(
    withSetting(`endpoint = ${url}\nproject = ${name}\nflavors = ${FLAVORS}`, line),
    'it',
    INCUS_FIELDS,
  )
  const pem = readFileSync(credentials, 'utf8')
  const clientCertificate = { certificate: pem, key: pem }
  const http = createCloudHttp({ clock: systemClock, fingerprint, socketPath, clientCertificate })
  const access = imageServer && { ca: imageServer.certificate, socketPath: imageServer.socketPath }
  const imageHttp = createCloudHttp({ clock: systemClock, ...access })
  const imageServers = createImageServers(imageServer ? [imageServer.url] : [], 'container', imageHttp, systemClock)
  return createIncusCloud(
    createIncusClient(url, name, spoil === undefined ? http : spoil(http)),
    settings,
    imageServers,
  )
}

/** Tests the `incus` driver against a real server. */
export function describeServer(product: Product): void {
  describe(`two clouds on a real ${product} server`, { ...LIMIT, tags: ['lxd-clouds', 'busybox', 'curl'] }, () =>
    defineTests(product),
  )
}

function defineTests(product: Product): void {
  const signal = AbortSignal.timeout(60 * 60_000)
  let bed: LxdClouds
  let image: string
  let debian: string
  beforeAll(async () => {
    const { archive = '' } = await testImage('stock', { hasArchive: true })
    bed = await startLxdClouds(product)
    debian = await bed.addImage(archive, 'debian-12')
    image = await addTinyImage(bed)
  }, IMAGE_LIMIT_MS)
  afterAll(() => bed?.remove())
  const runIn = ({ name: project }: LxdCloud, instance: string, ...command: readonly string[]) =>
    runInInstance({ folder: bed.folder, project, instance }, command)

  /** The suite takes only settings, which cannot name a socket that speaks TLS. */
  const relay = createServer((client) => pipeline(client, connect(bed.clouds[0].socketPath), client, () => undefined))
  beforeAll(() => once(relay.listen(0, '127.0.0.1'), 'listening').then(() => undefined))
  afterAll(() => void relay.close())
  const account = (): Account => {
    const [{ name: project, credentials, fingerprint }] = bed.clouds
    const endpoint = `https://127.0.0.1:${(relay.address() as AddressInfo).port}`
    const settings = { endpoint, project, credentials, fingerprint, flavors: FLAVORS, image_servers: 'none' }
    return { settings, flavor: 'tiny', image }
  }
  const shell = (id: string, script: string) => runIn(bed.clouds[0], id, 'sh', '-ec', script)

  describeEndpoint('incus', {
    admin: () => ({ endpoint: `unix:${join(bed.folder, 'lxd/unix.socket')}` }),
    open: async () => ({
      ...account(),
      extend: (hooks) => ({
        ...hooks,
        userDataOf: (id) =>
          shell(id, `curl --silent --unix-socket /dev/${product}/sock http://lxd/1.0/config/cloud-init.user-data`),
        interruptions: {
          ...hooks.interruptions,
          // The command can lose its connection when the machine goes down.
          'a power-off': (id) =>
            bed.lxc(['--project', bed.clouds[0].name, 'exec', id, '--', 'poweroff', '-f']).catch(() => undefined),
        },
        volumes: {
          ...hooks.volumes,
          files: {
            write: (id, { path }, text) => shell(id, `cd ${path}; printf '${text}' > file; chown 4321:4322 file`),
            read: (id, { path }) => shell(id, `cd ${path}; test $(stat -c %u:%g file) = 4321:4322; cat file`),
          },
        },
      }),
    }),
  })

  test("the suite refuses a project with somebody's machine or volume", async () => {
    const inProject = (...args: readonly string[]) => bed.lxc(['--project', bed.clouds[0].name, ...args])
    await inProject('init', '--empty', 'thesis', '-c', 'limits.cpu=1', '-c', 'limits.memory=256MiB')
    await inProject('storage', 'volume', 'create', 'default', 'results')
    await expect(startRun('incus', account())).rejects.toThrow(/holds .*thesis.*results/)
    await inProject('delete', 'thesis')
    await inProject('storage', 'volume', 'delete', 'default', 'results')
  })

  test("a retry completes a create request whose response was lost, with the flavor's disk size", async () => {
    const [, cloud] = bed.clouds
    const dropResponse = (http: CloudHttp) => async (request: Parameters<CloudHttp>[0]) => {
      const response = await http(request)
      if (request.method === 'POST') throw new CloudError('ambiguous', 'The answer was lost')
      return response
    }
    const order = newOrder({ flavor: 'roomy', image })
    const first = openCloud(cloud, { spoil: dropResponse }).create(order, signal)
    await expect(first).rejects.toMatchObject({ code: 'ambiguous' })
    const driver = openCloud(cloud)
    // The instance has been created but not started.
    await until('it is made', async () => {
      const [found] = await driver.find(order.tags, undefined, signal)
      return found?.state === 'stopped' ? found : undefined
    })
    const id = await until('it can be started', () => driver.create(order, signal).catch(onlyConflict))
    expect(await driver.list(signal)).toMatchObject([{ id, state: 'running', tags: order.tags }])
    const size = ['config', 'device', 'get', id, 'root', 'size', '--project', cloud.name]
    expect(await bed.lxc(size)).toBe('4GiB\n')
    expect(await driver.console(id, signal)).toMatch(/\S/)
    expect((await driver.catalog(signal)).quota).toEqual({ instances: 7, cpus: 7, memoryMiB: 8192 - 300 })
    await driver.release(order.tags, undefined, signal)
    expect(await driver.list(signal)).toEqual([])
  })

  test('a volume keeps its owners between containers with ID ranges of their own', async () => {
    const [, cloud] = bed.clouds
    const inProject = (...args: readonly string[]) => bed.lxc(['--project', cloud.name, ...args])
    await inProject('profile', 'create', 'isolated')
    await inProject('profile', 'set', 'isolated', 'security.idmap.isolated=true')
    const driver = openCloud(cloud, { line: 'profiles = default, isolated' })
    const steps = volumeSteps({ cloud: driver, flavor: 'tiny', image }, signal)
    const volume = await steps.create()
    expect(volume.isShareable).toBe(false)
    const [first, second] = [await steps.launch(volume), await steps.launch(volume)]
    const { path = '' } = await steps.attach(volume.id, first.id)
    await runIn(cloud, first.id, 'sh', '-ec', `mkdir ${path}/alice; chown 4321 ${path}/alice`)
    await first.end()
    await steps.attach(volume.id, second.id)
    expect(await runIn(cloud, second.id, 'stat', '-c', '%u', `${path}/alice`)).toBe('4321\n')
    await second.end()
    await steps.delete(volume.id)
  })

  test('volumes are still found after the pool for new ones has changed', async () => {
    const [, cloud] = bed.clouds
    await bed.lxc(['storage', 'create', 'second', 'dir'])
    const before = openCloud(cloud, { line: 'volume_pool = second' })
    expect(await before.checkSettings(signal)).toEqual([])
    const steps = volumeSteps({ cloud: before, flavor: 'tiny', image }, signal)
    const { id } = await steps.create()
    expect(id).toMatch(/^second\//)
    expect(await openCloud(cloud).volumes.list(signal)).toMatchObject([{ id }])
    await steps.delete(id)
  })

  test('a container can create a TUN interface and containers, and a project that forbids both still works', async () => {
    const [, cloud] = bed.clouds
    const driver = openCloud(cloud)
    const order = newOrder({ flavor: 'tiny', image: debian })
    const id = await driver.create(order, signal)
    await bed.lxc(['exec', id, '--project', cloud.name, '--', 'ip', 'tuntap', 'add', 'muster0', 'mode', 'tun'])
    await bed.lxc(['exec', id, '--project', cloud.name, '--', 'unshare', '-rpf', '--mount-proc', 'true'])
    expect(await bed.lxc(['config', 'get', id, '--project', cloud.name, 'security.nesting'])).toContain('true')
    await driver.release(order.tags, undefined, signal)
    await bed.lxc(['project', 'set', cloud.name, 'restricted=true'])
    const steps = volumeSteps({ cloud: driver, flavor: 'tiny', image }, signal)
    const volume = await steps.create()
    const machine = await steps.launch(volume)
    await steps.attach(volume.id, machine.id)
    await machine.end()
    await steps.delete(volume.id)
    await bed.lxc(['project', 'unset', cloud.name, 'restricted'])
  })

  test("reports an operation that fails after it was accepted, with the server's message", async () => {
    const driver = openCloud(bed.clouds[1], { line: 'network = gone' })
    const order = newOrder({ flavor: 'tiny', image })
    const failure = { code: 'invalid', message: expect.stringMatching(/network/i) }
    await expect(driver.create(order, signal)).rejects.toMatchObject(failure)
    expect(await driver.get(order.tags.name, signal)).toBeUndefined()
  })

  test('a stock image is pulled from an image server by its fingerprint, unless the server has one by alias', async () => {
    await using imageServer = await startImageServer(bed)
    const [older, newer] = [await imageServer.publish('20260130_05:24'), await imageServer.publish('20260131_05:24')]
    // The server has to trust the test's certificate, which a real image server does not need.
    const source = `"source":{"certificate":${JSON.stringify(imageServer.certificate)},`
    const spoil =
      (http: CloudHttp): CloudHttp =>
      (request) =>
        http(request.body === undefined ? request : { ...request, body: request.body.replace('"source":{', source) })
    const driver = openCloud(bed.clouds[1], { imageServer, spoil })
    const local = await chosenImage(driver, { os: 'debian-12' })
    expect(local).toBe(debian)
    await bed.lxc(['image', 'alias', 'rename', 'debian-12', 'thesis'])
    expect(await chosenImage(driver, { os: 'debian-12' })).toBe(newer)
    const order = newOrder({ flavor: 'tiny', image: older })
    const id = await driver.create(order, signal)
    expect(await driver.get(id, signal)).toMatchObject({ state: 'running' })
    expect(await bed.lxc(['config', 'get', id, 'volatile.base_image', '--project', bed.clouds[1].name])).toBe(
      `${older}\n`,
    )
    const { images } = await driver.catalog(signal)
    expect(images.filter((one) => one.id === older)).toMatchObject([{ os: 'debian-12', isPublic: true }])
    await driver.release(order.tags, undefined, signal)
  })

  test("one cloud's client is denied access to the other", async () => {
    const [cloud, other] = bed.clouds
    const driver = openCloud(cloud, { credentials: other.credentials })
    await expect(driver.list(signal)).rejects.toMatchObject({ name: 'CloudError', code: 'denied' })
  })

  test('a local socket needs no certificate', async () => {
    const [{ name }] = bed.clouds
    const text = `endpoint = unix:${join(bed.folder, 'lxd/unix.socket')}\nproject = ${name}`
    const driver = await openIncusCloud(decodeConfigText(text, 'incus.conf', INCUS_FIELDS), systemClock)
    expect(await driver.account(signal)).toMatchObject({ id: name })
  })

  test('a nonexistent project is reported as an invalid setting', async () => {
    const text = `endpoint = unix:${join(bed.folder, 'lxd/unix.socket')}\nproject = elsewhere\nimage_servers = none`
    const driver = await openIncusCloud(decodeConfigText(text, 'incus.conf', INCUS_FIELDS), systemClock)
    const message = expect.stringContaining('Project not found')
    await expect(driver.catalog(signal)).rejects.toMatchObject({ name: 'CloudError', code: 'invalid', message })
  })

  test('a partitioned cloud is unavailable while the other keeps working', async () => {
    const [cloud, other] = bed.clouds
    bed.cut({ [cloud.name]: 'interface' })
    const impatient = AbortSignal.timeout(500)
    await expect(openCloud(cloud).list(impatient)).rejects.toThrow()
    expect(await openCloud(other).list(signal)).toEqual([])
    bed.cut({})
    expect(await openCloud(cloud).list(signal)).toEqual([])
  })
}

/** Ignores the name conflict that occurs while the instance is still being created. */
function onlyConflict(error: unknown): undefined {
  if (!(error instanceof CloudError) || error.code !== 'conflict') throw error
}
