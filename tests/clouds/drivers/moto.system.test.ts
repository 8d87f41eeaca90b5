import { createEc2Client } from '@muster/clouds/drivers/ec2/ec2-client.ts'
import { createEc2Cloud } from '@muster/clouds/drivers/ec2/ec2-cloud.ts'
import { EC2_FIELDS } from '@muster/clouds/drivers/ec2/ec2-settings.ts'
import { createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { decodeConfigText } from '@muster/runtime/config/config.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterAll, beforeAll, describe } from 'vitest'
import { type CloudBed, describeCloud, withSetting } from './conformance.ts'
import { INSTALL_LIMIT_MS, type Moto, startMoto } from './moto.ts'

const REGION = 'eu-west-1'
const FLAVOR = 't3.small'

/** Where moto differs from EC2. The fake EC2 covers these cases. */
const DEVIATIONS = {
  'never creates a second instance for a repeated request': 'moto ignores ClientToken',
  'delete and release succeed for resources that are gone or never existed': 'moto cannot terminate an instance twice',
  'reports an exhausted quota, either immediately or as a failed instance': 'moto has no quotas',
  'reports rejected credentials as an auth error': 'moto does not check signatures',
  'never takes rejected credentials for a volume that is gone': 'moto does not check signatures',
  'reports an exhausted volume quota': 'moto has no quotas',
  'boots a running instance again for a reboot, but not for a start': 'moto does not record a reboot',
}

describe('an EC2 API that was written independently', { tags: ['trees', 'conda'] }, () => {
  let server: Moto
  beforeAll(async () => {
    server = await startMoto()
  }, INSTALL_LIMIT_MS)
  afterAll(() => server?.stop())

  describeCloud('moto', () => openBed(server.endpoint), DEVIATIONS)
})

async function openBed(endpoint: string): Promise<CloudBed> {
  const signal = AbortSignal.timeout(INSTALL_LIMIT_MS)
  const credentials = { accessKeyId: 'any', secretAccessKey: 'any' }
  const access = { region: REGION, endpoint, credentials }
  const client = await createEc2Client(access, createCloudHttp({ clock: systemClock }), systemClock)
  const call = <T>(
    request: (ec2: Parameters<Parameters<typeof client>[0]>[0], options: { abortSignal: AbortSignal }) => Promise<T>,
  ) => client(request, signal)
  const addGroup = async (name: string, FromPort: number, ToPort: number) => {
    const { GroupId } = await call((ec2, options) =>
      ec2.createSecurityGroup({ GroupName: name, Description: name }, options),
    )
    const IpPermissions = ['tcp', 'udp'].map((IpProtocol) => ({
      IpProtocol,
      FromPort,
      ToPort,
      UserIdGroupPairs: [{ GroupId }],
    }))
    await call((ec2, options) => ec2.authorizeSecurityGroupIngress({ GroupId, IpPermissions }, options))
    return GroupId
  }
  const [open, closed] = [await addGroup('cluster', 0, 65_535), await addGroup('ssh', 22, 22)]
  // moto requires a volume size, where EC2 takes that of the image.
  const settings = `region = ${REGION}\nflavors = ${FLAVOR}\nimage_owners = amazon\ndisk_gib = 20\nsecurity_groups = ${open}`
  const openCloud = (line = '') =>
    createEc2Cloud(client, decodeConfigText(withSetting(settings, line), 'ec2.conf', EC2_FIELDS), systemClock)
  const cloud = openCloud()
  return {
    cloud,
    flavor: FLAVOR,
    image: (await cloud.catalog(signal)).images[0]?.id ?? '',
    async userDataOf(InstanceId) {
      const { UserData } = await call((ec2, options) =>
        ec2.describeInstanceAttribute({ InstanceId, Attribute: 'userData' }, options),
      )
      return Buffer.from(UserData?.Value ?? '', 'base64').toString('utf8')
    },
    async leftovers() {
      const { Reservations = [] } = await call((ec2, options) => ec2.describeInstances({}, options))
      const { Volumes = [] } = await call((ec2, options) => ec2.describeVolumes({}, options))
      const instances = Reservations.flatMap(({ Instances = [] }) => Instances)
      return [
        ...instances.filter(({ State }) => State?.Name !== 'terminated').map(({ InstanceId = '' }) => InstanceId),
        ...Volumes.map(({ VolumeId = '' }) => VolumeId),
      ]
    },
    // The other leftovers include every volume.
    volumes: { leftovers: async () => [] },
    limitInstances: () => Promise.reject(new Error('moto has no quotas')),
    bootOf: () => Promise.reject(new Error('moto does not record a reboot')),
    withWrongCredentials: undefined,
    interruptions: { 'a stop': (id) => call((ec2, options) => ec2.stopInstances({ InstanceIds: [id] }, options)) },
    protection: {
      message: /may not be terminated/,
      set: (InstanceId, Value) =>
        call((ec2, options) => ec2.modifyInstanceAttribute({ InstanceId, DisableApiTermination: { Value } }, options)),
    },
    mistakes: {
      lines: [
        `flavors = ${FLAVOR}, t3.smal`,
        'subnet = subnet-0123',
        'security_groups = sg-0123',
        `security_groups = ${closed}`,
      ],
      open: openCloud,
    },
    close: async () => undefined,
  }
}
