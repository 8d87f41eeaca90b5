import { createEc2Client } from '@muster/cloud-agent/drivers/ec2/ec2-client.ts'
import { createEc2Cloud } from '@muster/cloud-agent/drivers/ec2/ec2-cloud.ts'
import { EC2_FIELDS, type Ec2Settings } from '@muster/cloud-agent/drivers/ec2/ec2-settings.ts'
import { createCloudHttp } from '@muster/cloud-agent/http/cloud-http.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { AwsKey } from '../fakes/aws-signature.ts'
import { EC2_IMAGE, EC2_KEY, EC2_TYPE, type Ec2Server, startEc2Server } from '../fakes/ec2-server.ts'
import { EC2_SPOT_PRICE } from '../fakes/ec2-spot.ts'
import { describeBadResponses } from './bad-responses.ts'
import { describeCloud, newOrder } from './conformance.ts'

const SETTINGS: Ec2Settings = decodeConfigText(
  `region = eu-west-1\nflavors = ${EC2_TYPE} 0.0208\nsubnet = subnet-1\nsecurity_groups = sg-1`,
  'ec2.conf',
  EC2_FIELDS,
)

async function openCloud({ url }: Ec2Server, { id, secret }: AwsKey = EC2_KEY, clock: Clock = systemClock) {
  const credentials = { accessKeyId: id, secretAccessKey: secret }
  const access = { region: SETTINGS.region, endpoint: url, credentials, profile: undefined }
  return createEc2Cloud(await createEc2Client(access, createCloudHttp({ clock }), clock), SETTINGS, clock)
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
    faults: {
      dropNextResponse: () => void server.failNext('reset', /RunInstances/),
      delayLists: (ms) => server.delayLists(ms),
      pageSize: (count) => server.pageSize(count),
    },
    close: () => server.close(),
  }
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
