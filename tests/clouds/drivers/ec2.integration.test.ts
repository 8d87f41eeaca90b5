import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { withoutForeign } from '@muster/cloud-agent/simulator/foreign-resources.ts'
import { createEc2Client } from '@muster/clouds/drivers/ec2/ec2-client.ts'
import { createEc2Cloud, openEc2Cloud } from '@muster/clouds/drivers/ec2/ec2-cloud.ts'
import { EC2_FIELDS } from '@muster/clouds/drivers/ec2/ec2-settings.ts'
import { createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { AwsKey } from '../fakes/aws-signature.ts'
import { EC2_IMAGE } from '../fakes/ec2-images.ts'
import { EC2_OWNER } from '../fakes/ec2-network.ts'
import { EC2_KEY, EC2_TYPE, type Ec2Server, startEc2Server } from '../fakes/ec2-server.ts'
import { EC2_SPOT_PRICE } from '../fakes/ec2-spot.ts'
import { describeBadResponses } from './bad-responses.ts'
import { chosenImage } from './chosen-image.ts'
import { describeCloud, withSetting } from './conformance.ts'
import { fakeHooks, fakeVolumeHooks } from './fake-hooks.ts'
import { deleted, newOrder, running } from './instance-steps.ts'
import { volumeSteps } from './volume-conformance.ts'

const SETTINGS = `region = eu-west-1\nflavors = ${EC2_TYPE} 0.0208\nsubnet = subnet-1\nsecurity_groups = sg-1`

async function openCloud({ url }: Ec2Server, { id, secret }: AwsKey = EC2_KEY, clock: Clock = systemClock, line = '') {
  const settings = decodeConfigText(withSetting(SETTINGS, line), 'ec2.conf', EC2_FIELDS)
  const credentials = { accessKeyId: id, secretAccessKey: secret }
  const access = { region: settings.region, endpoint: url, credentials }
  return createEc2Cloud(await createEc2Client(access, createCloudHttp({ clock }), clock), settings, clock)
}

describeCloud('EC2', async () => {
  const server = await startEc2Server()
  return {
    cloud: await openCloud(server),
    flavor: EC2_TYPE,
    image: EC2_IMAGE,
    async userDataOf(id) {
      const machine = server.machines().find((one) => one.id === id)
      return Buffer.from(machine?.request.parameters.get('UserData') ?? '', 'base64').toString('utf8')
    },
    leftovers: async () => server.machines().map(({ id }) => id),
    limitInstances: async (count) => server.limit(count),
    withWrongCredentials: await openCloud(server, { ...EC2_KEY, secret: 'wrong' }),
    ...fakeHooks(server, [], /may not be terminated. Modify its 'disableApiTermination'/),
    interruptions: { 'a power-off': async (id) => server.powerOff(id) },
    volumes: fakeVolumeHooks(server, /CreateVolume/),
    mistakes: {
      // Security group 2 belongs to another VPC, 3 admits only SSH, and 4 no WireGuard.
      lines: [
        'flavors = t3.small, t3.smal',
        'subnet = subnet-9',
        'security_groups = sg-9',
        'guest_security_groups = sg-9',
        'security_groups = sg-2',
        'security_groups = sg-3',
        'security_groups = sg-4',
      ],
      firewalls: { private: 'security_groups = sg-1, sg-6', public: 'security_groups = sg-1, sg-3, sg-5' },
      open: (line) => openCloud(server, EC2_KEY, systemClock, line),
    },
    faults: {
      dropNextResponse: () => void server.failNext('reset', /RunInstances/),
      delayLists: (ms) => server.delayLists(ms),
      pageSize: (count) => server.pageSize(count),
    },
    close: () => server.close(),
  }
})

describe('the EC2 driver', () => {
  const signal = AbortSignal.timeout(300_000)
  const start = async () => {
    const server = await startEc2Server()
    onTestFinished(() => server.close())
    return { server, cloud: await openCloud(server), order: newOrder({ flavor: EC2_TYPE, image: EC2_IMAGE }) }
  }

  test('confirms the deletion of an instance that powered off and was forgotten while the agent was away', async () => {
    const { server, cloud, order } = await start()
    const id = await cloud.create(order, signal)
    server.powerOff(id)
    server.tick(12 * 3_600_000)
    const restarted = await openCloud(server)
    await restarted.delete(id, signal)
    expect(await restarted.get(id, signal)).toBeUndefined()
  })

  test('treats a new instance that EC2 does not know yet neither as gone nor as deleted', async () => {
    const { server, cloud, order } = await start()
    server.delayIds(60_000)
    const id = await cloud.create(order, signal)
    expect(await cloud.get(id, signal)).toMatchObject({ id, state: 'starting' })
    await expect(cloud.delete(id, signal)).rejects.toMatchObject({ code: 'unavailable' })
    await deleted(cloud, id, signal)
    expect(server.machines()).toEqual([])
  })

  test('does not take an instance for gone while its termination has not begun', async () => {
    const { server, cloud, order } = await start()
    const { id } = await running(cloud, await cloud.create(order, signal), signal)
    await cloud.delete(id, signal)
    server.require(id).removedAt = undefined
    expect(await cloud.get(id, signal)).toMatchObject({ state: 'running' })
  })

  test('reports an error that has status 200', async () => {
    const { server, cloud, order } = await start()
    const id = await cloud.create(order, signal)
    await running(cloud, id, signal)
    server.require(id).isProtected = true
    void server.failNext('status 200', /TerminateInstances/)
    const refusal = { code: 'denied', hint: expect.stringContaining('protection') }
    await expect(cloud.delete(id, signal)).rejects.toMatchObject(refusal)
  })

  test('never launches a machine that keeps its disk as a spot instance', async () => {
    const { server, cloud, order } = await start()
    await expect(cloud.create({ ...order, isSpot: true, keepsDisk: true }, signal)).rejects.toMatchObject({
      code: 'invalid',
    })
    expect(server.machines()).toEqual([])
  })

  test('signs with the configured profile, and never falls back to another', async () => {
    const { server } = await start()
    const folder = mkdtempSync(join(tmpdir(), 'muster-aws-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const path = join(folder, 'credentials')
    const keys = (id: string, secret: string) => `aws_access_key_id = ${id}\naws_secret_access_key = ${secret}`
    writeFileSync(path, `[default]\n${keys('a', 'b')}\n[research]\n${keys(EC2_KEY.id, EC2_KEY.secret)}`, {
      mode: 0o600,
    })
    const open = (lines: string) => {
      const settings = decodeConfigText(`${SETTINGS}\nendpoint = ${server.url}\n${lines}`, 'ec2.conf', EC2_FIELDS)
      return openEc2Cloud(settings, { clock: systemClock, environment: { HOME: folder } })
    }
    expect(withoutForeign(await (await open(`credentials = ${path}\nprofile = research`)).list(signal))).toEqual([])
    await expect(open(`credentials = ${path}\nprofile = reserch`)).rejects.toThrow('has no profile reserch')
    await expect(open('profile = reserch')).rejects.toThrow('Profile reserch was not found')
  })
})

describe('EC2 spot instances', () => {
  const signal = AbortSignal.timeout(60_000)
  const openSpot = async () => {
    const server = await startEc2Server()
    onTestFinished(() => server.close())
    const cloud = await openCloud(server)
    const order = () => ({ ...newOrder({ flavor: EC2_TYPE, image: EC2_IMAGE }), isSpot: true })
    return { server, cloud, order }
  }

  test('are priced at the most expensive zone', async () => {
    const { cloud } = await openSpot()
    const [flavor] = (await cloud.catalog(signal)).flavors
    expect(flavor).toMatchObject({ price: { amount: 0.0208 }, spotPrice: { amount: EC2_SPOT_PRICE, currency: 'USD' } })
  })

  test('can run out without affecting on-demand instances, and report interruptions', async () => {
    const { server, cloud, order } = await openSpot()
    server.spot.setQuota(false)
    await expect(cloud.create(order(), signal)).rejects.toMatchObject({ code: 'capacity' })
    expect(await cloud.create({ ...order(), isSpot: false }, signal)).toMatch(/^i-/)
    server.spot.setQuota(true)
    const id = await cloud.create(order(), signal)
    server.spot.interrupt(id)
    expect(await cloud.get(id, signal)).toMatchObject({ state: 'failed', failure: { code: 'capacity' } })
  })
})

describeBadResponses('EC2', async () => {
  const server = await startEc2Server()
  const open = (clock: Clock) => openCloud(server, EC2_KEY, clock)
  const requests = { creating: /RunInstances/, reading: /DescribeInstances/ }
  return { server, flavor: EC2_TYPE, image: EC2_IMAGE, ...requests, refusedClocks: [10, -10], open }
})

describe('stock images', () => {
  const [DEBIAN, CANONICAL, STRANGER] = ['136693071363', '099720109477', '666666666666']
  const ami = (number: number) => `ami-${String(number).padStart(17, '0')}`
  const start = async (line = '') => {
    const server = await startEc2Server()
    onTestFinished(() => server.close())
    const add = (number: number, imageOwnerId: string, name: string, more = {}) => {
      const creationDate = `2026-01-${String(number).padStart(2, '0')}T00:00:00.000Z`
      server.images.push({
        imageId: ami(number),
        imageOwnerId,
        name,
        architecture: 'x86_64',
        isPublic: true,
        creationDate,
        ...more,
      })
    }
    add(1, DEBIAN, 'debian-13-amd64-20260101-2001')
    add(2, DEBIAN, 'debian-13-amd64-20260102-2002')
    add(3, DEBIAN, 'debian-13-amd64-daily-20260103-2003')
    add(4, DEBIAN, 'debian-13-backports-amd64-20260104-2004')
    add(5, DEBIAN, 'debian-13-arm64-20260105-2005', { architecture: 'arm64' })
    add(6, STRANGER, 'debian-13-amd64-20260106-2006')
    add(7, EC2_OWNER, 'debian-13', { isPublic: false, sourceInstanceId: 'i-1' })
    add(8, CANONICAL, 'ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260108', {
      imageOwnerAlias: 'amazon',
    })
    add(9, '764336703387', 'AlmaLinux OS 9.7.20260109 x86_64')
    add(10, '792107900819', 'Rocky-9-EC2-Base-9.7-20260110.0.x86_64')
    add(11, '792107900819', 'Rocky-9-EC2-Base-9.7-20260111.0.x86_64', { productCodes: [{ productCode: 'paid' }] })
    add(12, STRANGER, 'debian-13-amd64-20260112-2012', { imageOwnerAlias: 'aws-marketplace' })
    const withDriver = 'Deep Learning Base OSS Nvidia Driver GPU AMI (Ubuntu 24.04) 20260113'
    add(13, '898082745236', withDriver, { imageOwnerAlias: 'amazon' })
    add(14, STRANGER, withDriver, { isPublic: false })
    return { server, cloud: await openCloud(server, EC2_KEY, systemClock, line) }
  }

  test("are the newest releases from the publishers' accounts", async () => {
    const { cloud } = await start('image_owners = self, aws-marketplace')
    const distributions = ['debian-13', 'ubuntu-24.04', 'almalinux-9', 'rocky-9', 'debian-12']
    expect(await Promise.all(distributions.map((os) => chosenImage(cloud, { os })))).toEqual([
      ...[2, 8, 9, 10].map(ami),
      expect.stringContaining('it has no debian-12 image'),
    ])
  })

  test("include AWS's image for GPUs, but a shared namesake is only a third party's", async () => {
    const { images } = await (await start()).cloud.catalog(new AbortController().signal)
    expect(images.filter(({ name }) => name.includes('Nvidia'))).toMatchObject([
      { id: ami(13), os: 'ubuntu-24.04', stockRank: expect.any(Number) },
      { id: ami(14), isThirdParty: true },
    ])
  })

  test('can be turned off', async () => {
    const { cloud } = await start('stock_images = off')
    expect(await chosenImage(cloud, { os: 'debian-13' })).toContain('it has no debian-13 image')
  })

  test('leave the cached catalog as soon as a launch finds one deregistered', async () => {
    const { server, cloud } = await start()
    const order = newOrder({ flavor: EC2_TYPE, image: await chosenImage(cloud, {}) })
    server.images.splice(
      server.images.findIndex(({ imageId }) => imageId === ami(2)),
      1,
    )
    await expect(cloud.create(order, AbortSignal.timeout(60_000))).rejects.toMatchObject({ code: 'invalid' })
    expect(await chosenImage(cloud, {})).toBe(ami(1))
  })
})

test('without a subnet, a volume and its instance go to a zone that has the instance type', async () => {
  const server = await startEc2Server()
  onTestFinished(() => server.close())
  const settings = decodeConfigText(`region = eu-west-1\nflavors = ${EC2_TYPE}`, 'ec2.conf', EC2_FIELDS)
  const credentials = { accessKeyId: EC2_KEY.id, secretAccessKey: EC2_KEY.secret }
  const access = { region: settings.region, endpoint: server.url, credentials }
  const client = await createEc2Client(access, createCloudHttp({ clock: systemClock }), systemClock)
  const cloud = createEc2Cloud(client, settings, systemClock)
  const steps = volumeSteps({ cloud, flavor: EC2_TYPE, image: EC2_IMAGE }, AbortSignal.timeout(300_000))
  const volume = await steps.create()
  expect(volume.zone).toBe('eu-west-1b')
  const { id } = await steps.launch(volume)
  expect(await steps.attach(volume.id, id)).toEqual({
    type: 'device',
    serial: 'vol00000000000000001',
    path: '/dev/xvdf',
  })
})
