import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { gatewayInstanceTags, stateVolumeTags } from '@muster/clouds/cloud/gateway-names.ts'
import type { DriverSettings, InfrastructureSpec } from '@muster/clouds/cloud/infrastructure.ts'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { findEc2Accounts } from '@muster/clouds/drivers/ec2/aws-profiles.ts'
import { connectAws } from '@muster/clouds/drivers/ec2/aws-services.ts'
import { openEc2Cloud } from '@muster/clouds/drivers/ec2/ec2-cloud.ts'
import { EC2_FIELDS } from '@muster/clouds/drivers/ec2/ec2-settings.ts'
import { openEc2Infrastructure } from '@muster/clouds/drivers/ec2/infrastructure/ec2-infrastructure.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { describeInfrastructure } from './infrastructure-conformance.ts'
import { deleted, newOrder } from './instance-steps.ts'
import {
  INSTALL_LIMIT_MS,
  listAwsResources,
  type Moto,
  queryAws,
  runAws,
  startCuttingProxy,
  startMoto,
} from './moto.ts'

const KEY = { AWS_ACCESS_KEY_ID: 'any', AWS_SECRET_ACCESS_KEY: 'any' }
const SPEC: InfrastructureSpec = {
  gateway: 'gw0123456789',
  hasCoordinator: true,
  isOpen: true,
  sshFrom: ['198.51.100.0/24'],
  mayCopyCredential: false,
}
const TEST_LIMIT_MS = 600_000
const signal = new AbortController().signal

let moto: Moto
let home: string

const contextOf = (variables: object = KEY) => ({ clock: systemClock, environment: { HOME: home, ...variables } })
const openCloud = (settings: DriverSettings) => openEc2Cloud(decodeSettings(EC2_FIELDS, settings), contextOf())
const settingsOf = (region: string, endpoint = moto.endpoint) => ({
  region,
  endpoint,
  flavors: 't3.micro 0.01',
  image_owners: 'amazon',
  stock_images: 'off',
})

const accountIn = (region: string) => ({ home, endpoint: moto.endpoint, region })
const aws = (region: string, command: string, query?: string) => queryAws(accountIn(region), command, query)
const inventory = (region: string) => listAwsResources(accountIn(region))

/** The calls of `muster up`, without any memory of an earlier run. */
async function up(settings: DriverSettings, spec = SPEC) {
  const infrastructure = await openEc2Infrastructure(settings, contextOf())
  const site = await infrastructure.create(spec, () => undefined, signal)
  const cloud = await openCloud({ ...settings, ...site.gatewaySettings })
  const { call } = await connectAws(decodeSettings(EC2_FIELDS, settings), contextOf())
  const { Images } = await call((ec2, options) => ec2.describeImages({ Owners: ['amazon'] }, options), signal)
  const shape = { flavor: 't3.micro', image: Images?.[0]?.ImageId ?? '' }
  const volume = await cloud.volumes.create(
    { ...shape, tags: stateVolumeTags(spec.gateway, 'ada', 1), sizeGiB: 2 },
    signal,
  )
  const { zone } = (await cloud.volumes.get(volume, signal)) ?? {}
  const tags = gatewayInstanceTags(spec.gateway, 1)
  const [found] = await cloud.find(tags, undefined, signal)
  const instance = found?.id ?? (await cloud.create({ ...newOrder(shape), tags, zone, keepsDisk: true }, signal))
  await cloud.volumes.attach(volume, instance, signal)
  const addresses = await infrastructure.expose(spec, instance, signal)
  return { site, shape, instance, addresses, credential: await infrastructure.issueCredential(spec, instance, signal) }
}

/** The calls of `muster down`. */
async function down(settings: DriverSettings) {
  const [cloud, infrastructure] = [await openCloud(settings), await openEc2Infrastructure(settings, contextOf())]
  // moto does not detach the volumes of a terminated instance.
  for (const { id, attachments } of await cloud.volumes.list(signal)) {
    for (const { instance } of attachments) await cloud.volumes.detach(id, instance, signal)
    await cloud.volumes.delete(id, signal)
  }
  for (const { id } of await cloud.list(signal)) await cloud.delete(id, signal)
  for (const resource of await infrastructure.list(signal)) await infrastructure.delete(resource, signal)
}

/** Starts over after each lost response. Any other failure ends the test. */
async function untilComplete<T>(cuts: readonly string[], run: () => Promise<T>): Promise<T> {
  for (;;) {
    const before = cuts.length
    try {
      return await run()
    } catch (error) {
      if (!(error instanceof CloudError) || cuts.length === before) throw error
    }
  }
}

describe('AWS, played by moto', { tags: ['trees', 'conda'], timeout: TEST_LIMIT_MS }, () => {
  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'muster-aws-'))
    moto = await startMoto()
  }, INSTALL_LIMIT_MS)
  afterAll(async () => {
    await moto?.stop()
    rmSync(home, { recursive: true })
  })

  describeInfrastructure('ec2', 'real', async () => {
    const region = 'eu-central-1'
    const [image = ''] = await aws(region, 'ec2 describe-images --owners amazon', 'Images[:1].ImageId')
    return {
      settings: { ...settingsOf(region), vpc: 'new' },
      environment: KEY,
      flavor: 't3.micro',
      image,
      inventory: () => inventory(region),
    }
  })

  test.each([
    { account: 'with', region: 'eu-west-1', network: { vpcs: 0, subnets: 0, gateways: 0, groups: 3 } },
    // A new VPC has a default security group.
    { account: 'without', region: 'eu-west-2', network: { vpcs: 1, subnets: 3, gateways: 1, groups: 4 } },
  ])(
    '$account a default VPC, setup and removal survive a lost response at every step',
    async ({ account, region, network }) => {
      await prepareDefaultVpc(region, account === 'with')
      await aws(region, 'ec2 allocate-address --domain vpc')
      const proxy = await startCuttingProxy(moto.endpoint)
      onTestFinished(proxy.stop)
      const settings = settingsOf(region, proxy.endpoint)
      const plan = async () => (await openEc2Infrastructure(settings, contextOf())).plan(SPEC, signal)
      const before = await inventory(region)
      expect(await plan()).toMatchObject({ problems: [], credential: { isCopy: false } })

      const { instance, addresses, credential } = await untilComplete(proxy.cuts, () => up(settings))
      expect(proxy.cuts).toEqual(
        expect.arrayContaining(['AllocateAddress', 'CreateRole', 'RunInstances', 'AssociateIamInstanceProfile']),
      )
      const added = Object.entries(await inventory(region)).map(([kind, ids]) => [
        kind,
        ids.length - before[kind as keyof typeof before].length,
      ])
      // The volumes are the root disk and the state volume.
      expect(Object.fromEntries(added)).toEqual({
        ...network,
        addresses: 1,
        instances: 1,
        volumes: 2,
        roles: 1,
        profiles: 1,
      })
      expect(credential).toEqual({ files: {}, settings: {}, isFromMetadata: true })
      expect(await aws(region, 'ec2 describe-addresses', `Addresses[?InstanceId=='${instance}'].PublicIp`)).toEqual([
        addresses.public,
      ])
      expect((await plan()).resources.filter(({ action }) => action === 'create')).toEqual([])

      await untilComplete(proxy.cuts, () => down(settings))
      expect(proxy.cuts).toContain('DeleteRole')
      expect(await inventory(region)).toEqual(before)
    },
  )

  test("a second run moves the ssh rule, keeps the user's own rule and the address, and the agent's settings work", async () => {
    const settings = { ...settingsOf('eu-west-3'), vpc: 'new' }
    onTestFinished(() => down(settings))
    const first = await up(settings)
    const group = first.site.gatewaySettings['security_groups']?.split(',')[0]
    await aws(
      'eu-west-3',
      `ec2 authorize-security-group-ingress --group-id ${group} --protocol tcp --port 443 --cidr 192.0.2.0/24`,
    )
    const cloud = await openCloud(first.site.agentSettings)
    await deleted(cloud, first.instance, signal)
    const infrastructure = await openEc2Infrastructure(settings, contextOf())
    await infrastructure.create({ ...SPEC, isOpen: false, sshFrom: ['203.0.113.7/32'] }, () => undefined, signal)
    const query = "SecurityGroups[].IpPermissions[].join(' ', [to_string(FromPort), join(' ', IpRanges[].CidrIp)])"
    const rules = await aws('eu-west-3', `ec2 describe-security-groups --group-ids ${group}`, query)
    expect(rules.sort()).toEqual(['22 203.0.113.7/32', '443 192.0.2.0/24'])
    expect(await cloud.checkSettings(signal)).toMatchObject([{ isAboutPublicPorts: true }])
    const successor = await cloud.create(newOrder(first.shape), signal)
    expect((await infrastructure.expose(SPEC, successor, signal)).public).toBe(first.addresses.public)
    expect(await (await openEc2Infrastructure(settingsOf('eu-west-1'), contextOf())).list(signal)).toEqual([])
  })

  test('a role gets a new boundary, and is removed without its settings although a policy was attached to it', async () => {
    const region = 'ca-central-1'
    const settings = { ...settingsOf(region), vpc: 'new', iam_path: '/lab/', iam_prefix: 'x-' }
    const policy = JSON.stringify({
      Version: '2012-10-17',
      Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }],
    })
    const arn = await aws(region, `iam create-policy --policy-name limit --policy-document ${policy}`, 'Policy.Arn')
    const role = `--role-name x-muster-${SPEC.gateway}-${region}`
    await up(settings)
    await up({ ...settings, permissions_boundary: 'limit' })
    expect(await aws(region, `iam get-role ${role}`, 'Role')).toMatchObject({
      Path: '/lab/',
      PermissionsBoundary: { PermissionsBoundaryArn: arn },
    })
    await aws(region, `iam attach-role-policy ${role} --policy-arn ${arn}`)
    await down(settingsOf(region))
    await expect(aws(region, `iam get-role ${role}`)).rejects.toThrow('NoSuchEntity')
  })

  test('a given key encrypts the volumes, and a given role is attached and outlives the gateway', async () => {
    const region = 'ap-south-1'
    const given = { ...settingsOf(region), vpc: 'new', instance_profile: 'given', kms_key: 'alias/typo' }
    const problemsOf = async (settings: DriverSettings) =>
      (await (await openEc2Infrastructure(settings, contextOf())).plan(SPEC, signal)).problems.map(
        ({ message }) => message,
      )
    expect(String(await problemsOf(given))).toMatch(/no enabled KMS key.*given does not exist/)
    const settings = { ...given, kms_key: await aws(region, 'kms create-key', 'KeyMetadata.Arn') }
    await aws(region, 'iam create-role --role-name given --assume-role-policy-document {}')
    await aws(region, 'iam create-instance-profile --instance-profile-name given')
    await aws(region, 'iam add-role-to-instance-profile --instance-profile-name given --role-name given')
    expect(await problemsOf(settings)).toEqual([])
    expect((await up(settings)).credential).toMatchObject({ files: {}, isFromMetadata: true })
    expect(await aws(region, 'ec2 describe-volumes', 'Volumes[].KmsKeyId')).toEqual([
      settings.kms_key,
      settings.kms_key,
    ])
    await down(settings)
    expect(await aws(region, 'iam list-instance-profiles', 'InstanceProfiles[].Roles[].RoleName')).toEqual(['given'])
  })

  test('without flavors in the settings, the catalog has current types, and no price that it could not read', async () => {
    const cloud = await openCloud({ region: 'eu-west-1', endpoint: moto.endpoint, stock_images: 'off' })
    const flavors = new Map((await cloud.catalog(signal)).flavors.map((flavor) => [flavor.id, flavor]))
    expect(flavors.get('m7g.large')).toMatchObject({
      cpus: 2,
      memoryMiB: 8192,
      architecture: 'arm64',
      price: undefined,
    })
    expect(flavors.get('g4dn.xlarge')?.gpus).toMatchObject({ count: 1 })
    expect(['t3.micro', 't3.large', 'm5.metal', 'm4.large', 'mac2.metal'].filter((id) => flavors.has(id))).toEqual([
      't3.micro',
    ])
    expect(await cloud.checkSettings(signal)).toContainEqual(
      expect.objectContaining({ isWarning: true, message: expect.stringContaining('Prices are unknown') }),
    )
  })

  test('a user without IAM permissions learns what is missing, and her key is copied only with consent', async () => {
    const statement = { Effect: 'Allow', Action: ['ec2:Describe*', 'ec2:Create*', 'sts:*'], Resource: '*' }
    const policy = JSON.stringify({ Version: '2012-10-17', Statement: [statement] })
    await aws('eu-west-1', 'iam create-user --user-name ada')
    await aws('eu-west-1', `iam put-user-policy --user-name ada --policy-name ec2 --policy-document ${policy}`)
    const key = await aws('eu-west-1', 'iam create-access-key --user-name ada', 'AccessKey')
    // From here on, moto checks signatures and policies.
    const checkAfter = (body: string) => fetch(`${moto.endpoint}/moto-api/reset-auth`, { method: 'POST', body })
    await checkAfter('0')
    onTestFinished(async () => void (await checkAfter('inf')))
    const context = contextOf({ AWS_ACCESS_KEY_ID: key.AccessKeyId, AWS_SECRET_ACCESS_KEY: key.SecretAccessKey })
    const infrastructure = await openEc2Infrastructure(settingsOf('eu-north-1'), context)
    expect(await infrastructure.plan(SPEC, signal)).toMatchObject({
      credential: { isCopy: true },
      problems: [{ message: 'AWS denies ec2:AllocateAddress' }],
    })
    await expect(infrastructure.issueCredential(SPEC, 'i-1', signal)).rejects.toMatchObject({
      code: 'denied',
      hint: expect.stringContaining('iam:CreateRole'),
    })
    const { files } = await infrastructure.issueCredential({ ...SPEC, mayCopyCredential: true }, 'i-1', signal)
    expect(files['credentials']?.reveal()).toContain(key.SecretAccessKey)
    expect(await infrastructure.list(signal)).toEqual([])
  })

  test.each([
    {},
    { AWS_PROFILE: 'research' },
    { AWS_PROFILE: 'research', AWS_DEFAULT_PROFILE: 'default' },
    { AWS_PROFILE: 'helper', AWS_DEFAULT_REGION: 'sa-east-1' },
    { AWS_PROFILE: 'research', AWS_ACCESS_KEY_ID: 'KEYOFENV4', AWS_SECRET_ACCESS_KEY: 'd' },
    { AWS_REGION: 'ap-south-1', AWS_DEFAULT_REGION: 'sa-east-1' },
  ])('the key and the region are those of the AWS CLI with %j', async (variables) => {
    mkdirSync(join(home, '.aws'), { recursive: true })
    const keys = (id: string) => `aws_access_key_id = ${id}\naws_secret_access_key = secret`
    writeFileSync(
      join(home, '.aws/credentials'),
      `[research]\n${keys('KEYOFLAB2')}\n# mine\n[default]\n${keys('KEYOFDEF1')}\n`,
    )
    const helper = `/bin/echo '${JSON.stringify({ Version: 1, AccessKeyId: 'KEYOFRUN3', SecretAccessKey: 'c' })}'`
    const config = `[default]\nregion = eu-west-1\n[profile research]\nregion=us-west-2\n${keys('IGNORED00')}\n[profile helper]\ncredential_process = ${helper}\n`
    writeFileSync(join(home, '.aws/config'), config)
    const table = await runAws(home, variables as Record<string, string>, ['configure', 'list'])
    const { accounts } = await findEc2Accounts({ environment: variables, home, folder: home })
    const settings = decodeSettings(EC2_FIELDS, accounts[0]?.settings ?? {})
    const { accessKeyId } = await (await connectAws(settings, contextOf(variables))).credentials()
    expect([accessKeyId.slice(-4), settings.region]).toEqual([
      /access_key\W+(\w{4})/.exec(table)?.[1],
      /region\W+(\S+)/.exec(table)?.[1],
    ])
  })

  test('a profile that assumes a role signs in as that role', async () => {
    const path = join(home, 'assuming')
    const source = '[profile base]\naws_access_key_id = a\naws_secret_access_key = b'
    writeFileSync(
      path,
      `${source}\n[profile lab]\nsource_profile = base\nrole_arn = arn:aws:iam::210987654321:role/lab\n`,
    )
    const settings = decodeSettings(EC2_FIELDS, { ...settingsOf('eu-west-1'), profile: 'lab' })
    const cloud = await openEc2Cloud(settings, contextOf({ AWS_CONFIG_FILE: path }))
    expect((await cloud.account(signal)).id).toBe('210987654321')
  })
})

/** moto's default VPC lacks the internet gateway that it has on AWS. */
async function prepareDefaultVpc(region: string, isKept: boolean): Promise<void> {
  const { call } = await connectAws(decodeSettings(EC2_FIELDS, settingsOf(region)), contextOf())
  await call(async (ec2, options) => {
    const VpcId = (await ec2.describeVpcs({}, options)).Vpcs?.[0]?.VpcId
    if (isKept) {
      const id = (await ec2.createInternetGateway({}, options)).InternetGateway?.InternetGatewayId
      const RouteTableId = (await ec2.describeRouteTables({}, options)).RouteTables?.[0]?.RouteTableId
      await ec2.attachInternetGateway({ VpcId, InternetGatewayId: id }, options)
      await ec2.createRoute({ RouteTableId, DestinationCidrBlock: '0.0.0.0/0', GatewayId: id }, options)
      return
    }
    for (const { SubnetId } of (await ec2.describeSubnets({}, options)).Subnets ?? [])
      await ec2.deleteSubnet({ SubnetId }, options)
    await ec2.deleteVpc({ VpcId }, options)
  }, signal)
}
