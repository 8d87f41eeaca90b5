import { FOREIGN_AGENT } from '@muster/cloud-agent/simulator/foreign-resources.ts'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { connectAws } from '@muster/clouds/drivers/ec2/aws-services.ts'
import { EC2_FIELDS } from '@muster/clouds/drivers/ec2/ec2-settings.ts'
import { openEc2Infrastructure } from '@muster/clouds/drivers/ec2/infrastructure/ec2-infrastructure.ts'
import { readInventory } from '@muster/clouds/drivers/ec2/infrastructure/inventory.ts'
import { ensureGroup } from '@muster/clouds/drivers/ec2/infrastructure/security-groups.ts'
import type { Session } from '@muster/clouds/drivers/ec2/infrastructure/session.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { toXml } from '../fakes/ec2-machines.ts'
import { startPlayedServer } from '../fakes/fake-server.ts'

/* What `up` and `down` change in an AWS account, given its lists. `aws-infrastructure` runs them whole, against moto. */

const GATEWAY = 'gw0123456789'
const SPEC = {
  gateway: GATEWAY,
  hasCoordinator: true,
  isOpen: false,
  sshFrom: ['192.0.2.0/24'],
  mayCopyCredential: false,
}
const { signal } = new AbortController()

/** The content of a response, or the code of an error. A list is a sequence of those, whose last one repeats. */
type Responses = Readonly<Record<string, object | string | readonly (object | string)[]>>

async function startAccount(responses: Responses, variables = {}, more = {}) {
  const changes: string[] = []
  const counts = new Map<string, number>()
  const server = await startPlayedServer(({ body }) => {
    const { Action = '', Version: _, ...parameters } = Object.fromEntries(new URLSearchParams(body))
    if (!/^(Describe|List|Get|Simulate)/.test(Action)) changes.push([Action, ...Object.values(parameters)].join(' '))
    const count = counts.get(Action) ?? 0
    counts.set(Action, count + 1)
    const sequence = [responses[Action] ?? {}].flat()
    // IAM returns the first page unless it gets the previous one's marker.
    const isFirstPage = Action === 'ListRoles' && parameters['Marker'] === undefined
    const response = sequence[isFirstPage ? 0 : count] ?? sequence.at(-1)
    if (typeof response !== 'string')
      return { status: 200, type: 'text/xml', text: toXml({ [`${Action}Response`]: response }) }
    return {
      status: 400,
      type: 'text/xml',
      text: toXml({ Response: { Errors: { Error: { Code: response, Message: response } } } }),
    }
  })
  onTestFinished(() => server.close())
  const text = { region: 'eu-west-1', endpoint: server.url, ...more }
  const context = {
    clock: systemClock,
    environment: { AWS_ACCESS_KEY_ID: 'AKIA1', AWS_SECRET_ACCESS_KEY: 'secret', ...variables },
  }
  const settings = decodeSettings(EC2_FIELDS, text)
  const connection = await connectAws(settings, context)
  const session: Session = {
    ...connection,
    settings,
    clock: systemClock,
    signal,
    ec2: (request) => connection.call(request, signal),
  }
  return { changes, session, infrastructure: await openEc2Infrastructure(text, context) }
}

const tagged = (value: string, key = 'muster-gateway') => ({ tagSet: [{ key, value }] })

/** One resource of the gateway, one of another gateway, and some that only look like Muster's. */
function withLookalikes(key: string, prefix: string): readonly object[] {
  const tags = [
    tagged(GATEWAY),
    tagged(FOREIGN_AGENT),
    tagged(GATEWAY, 'project'),
    tagged('yes'),
    tagged(`muster-${GATEWAY}`, 'Name'),
  ]
  return tags.map((fields, at) => ({ [key]: `${prefix}-${at}`, ...fields }))
}

test("a gateway's resources are those with its tag, on every page, and each kind is deleted", async () => {
  const role = `muster-${GATEWAY}-eu-west-1`
  const { infrastructure, changes } = await startAccount({
    DescribeAddresses: { addressesSet: withLookalikes('allocationId', 'eip') },
    DescribeSecurityGroups: { securityGroupInfo: withLookalikes('groupId', 'sg') },
    DescribeSubnets: { subnetSet: withLookalikes('subnetId', 'subnet') },
    DescribeInternetGateways: [
      { internetGatewaySet: withLookalikes('internetGatewayId', 'igw') },
      { internetGatewaySet: [{ attachmentSet: [{ vpcId: 'vpc-0' }] }] },
    ],
    ListInstanceProfiles: { InstanceProfileName: role },
    GetInstanceProfile: { RoleName: role },
    DescribeVpcs: { vpcSet: withLookalikes('vpcId', 'vpc') },
    ListRoles: [
      {
        Roles: [{ RoleName: 'admin' }, { RoleName: `muster-${GATEWAY}-us-east-1` }],
        IsTruncated: true,
        Marker: 'next',
      },
      { Roles: [{ RoleName: role }], IsTruncated: false },
    ],
  })
  const resources = await infrastructure.list(signal)
  expect(new Set(resources.map(({ gateway }) => gateway))).toEqual(new Set([GATEWAY, FOREIGN_AGENT]))
  for (const resource of resources.filter(({ gateway }) => gateway === GATEWAY))
    await infrastructure.delete(resource, signal)
  expect(changes).toEqual([
    'ReleaseAddress eip-0',
    `RemoveRoleFromInstanceProfile ${role} ${role}`,
    `DeleteInstanceProfile ${role}`,
    expect.stringMatching(`^DeleteRolePolicy ${role}`),
    `DeleteRole ${role}`,
    'DeleteSecurityGroup sg-0',
    'DeleteSubnet subnet-0',
    'DetachInternetGateway igw-0 vpc-0',
    'DeleteInternetGateway igw-0',
    'DeleteVpc vpc-0',
  ])
})

test('a failure to list roles is not taken for their absence, unless the user may have none', async () => {
  const list = async (ListRoles: string) => (await startAccount({ ListRoles })).infrastructure.list(signal)
  expect(await list('AccessDenied')).toEqual([])
  await expect(list('InvalidClientTokenId')).rejects.toThrow()
})

test('a role is deleted although the organization has attached a policy to it', async () => {
  const { infrastructure, changes } = await startAccount({
    DeleteRole: ['DeleteConflict', {}],
    ListAttachedRolePolicies: { PolicyArn: 'ssm' },
  })
  await infrastructure.delete({ kind: 'IAM role', id: 'role', name: 'role', gateway: GATEWAY }, signal)
  expect(changes.slice(-2)).toEqual(['DetachRolePolicy role ssm', 'DeleteRole role'])
})

test.each([
  ['Elastic IP', 'InvalidAllocationID.NotFound', 'deleted'],
  ['Elastic IP', 'AuthFailure', 'conflict'],
  ['Elastic IP', 'UnauthorizedOperation', 'denied'],
  ['VPC', 'DependencyViolation', 'conflict'],
  ['VPC', 'AuthFailure', 'auth'],
])('the deletion of an %s that gets %s ends as %s', async (kind, code, outcome) => {
  const { infrastructure } = await startAccount({ ReleaseAddress: code, DeleteVpc: code })
  const deletion = infrastructure.delete({ kind, id: 'id', name: 'name', gateway: GATEWAY }, signal)
  expect(
    await deletion.then(
      () => 'deleted',
      (error) => error.code,
    ),
  ).toBe(outcome)
})

test("a security group loses Muster's obsolete rules and keeps the user's, and no other group changes", async () => {
  const rule = (port: number, cidrIp: string, description = 'muster up') => ({
    ipProtocol: 'tcp',
    fromPort: port,
    toPort: port,
    ipRanges: [{ cidrIp, description }],
  })
  const groupName = `muster-${GATEWAY}-gateway`
  const ipPermissions = [rule(22, '0.0.0.0/0'), rule(22, '192.0.2.0/24'), rule(443, '0.0.0.0/0', 'my web server')]
  const securityGroupInfo = [
    { groupId: 'sg-foreign', groupName, ...tagged(FOREIGN_AGENT) },
    { groupId: 'sg-machines', groupName: `muster-${GATEWAY}-machines`, ...tagged(GATEWAY) },
    { groupId: 'sg-own', groupName, ipPermissions, ...tagged(GATEWAY) },
  ]
  const { session, changes } = await startAccount({ DescribeSecurityGroups: { securityGroupInfo } })
  const spec = { ...SPEC, sshFrom: [...SPEC.sshFrom, '198.51.100.0/24'] }
  await ensureGroup(session, await readInventory(session), { spec, part: 'gateway', vpc: 'vpc' }, () => undefined)
  expect(changes).toEqual([
    expect.stringMatching(/^AuthorizeSecurityGroupIngress sg-own tcp 22 22 .*198\.51\.100\.0\/24/),
    expect.stringMatching(/^RevokeSecurityGroupIngress sg-own .*22 .*0\.0\.0\.0\/0/),
  ])
})

describe('a setup', () => {
  const GetCallerIdentity = { Account: '123456789012', Arn: 'arn:aws:iam::123456789012:user/ada' }
  const routeSet = [{ destinationCidrBlock: '0.0.0.0/0', gatewayId: 'igw-1' }]
  const ACCOUNT = {
    GetCallerIdentity,
    DescribeVpcs: { vpcSet: [{ vpcId: 'vpc', isDefault: true }] },
    DescribeSubnets: { subnetSet: [{ subnetId: 'subnet-1', vpcId: 'vpc' }] },
    DescribeRouteTables: { routeTableSet: [{ vpcId: 'vpc', associationSet: [{ main: true }], routeSet }] },
    CreateSecurityGroup: ['gateway', 'machines', 'heads'].map((part) => ({ groupId: `sg-${part}` })),
  }
  const address = (gateway: string) => ({ allocationId: `eip-${gateway}`, publicIp: '203.0.113.1', ...tagged(gateway) })

  test.each([
    [GATEWAY, []],
    [FOREIGN_AGENT, [expect.stringContaining(`muster-gateway ${GATEWAY}`)]],
  ])('allocates a tagged Elastic IP only if the gateway has none, beside that of %s', async (gateway, allocations) => {
    const { infrastructure, changes } = await startAccount({
      ...ACCOUNT,
      DescribeAddresses: { addressesSet: [address(gateway)] },
    })
    await infrastructure.create(SPEC, () => undefined, signal)
    expect(changes.filter((change) => change.startsWith('AllocateAddress'))).toEqual(allocations)
  })

  test('allocates no Elastic IP for a gateway that is not public', async () => {
    const throughNat = [{ destinationCidrBlock: '0.0.0.0/0', natGatewayId: 'nat-1' }]
    const DescribeRouteTables = {
      routeTableSet: [{ vpcId: 'vpc', associationSet: [{ main: true }], routeSet: throughNat }],
    }
    const { infrastructure, changes } = await startAccount(
      { ...ACCOUNT, DescribeRouteTables },
      {},
      { public_addresses: 'off', subnet: 'subnet-1' },
    )
    await infrastructure.create(SPEC, () => undefined, signal)
    expect(changes.filter((change) => change.startsWith('AllocateAddress'))).toEqual([])
  })

  test('creates no security group if the user has her own', async () => {
    const settings = { create_security_groups: 'false', security_groups: 'sg-1' }
    const { infrastructure, changes } = await startAccount(ACCOUNT, {}, settings)
    await infrastructure.create(SPEC, () => undefined, signal)
    expect(changes.filter((change) => /^\w+SecurityGroup/.test(change))).toEqual([])
  })

  test('adds the boundary to a role that exists already', async () => {
    const { infrastructure, changes } = await startAccount(ACCOUNT, {}, { permissions_boundary: 'limits' })
    await infrastructure.create(SPEC, () => undefined, signal)
    expect(changes[0]).toMatch(/^PutRolePermissionsBoundary /)
  })

  test.each(['NoSuchEntity', {}])(
    "gives the role its boundary, and none of the gateway's own group (GetRole: %j)",
    async (GetRole) => {
      const { infrastructure, changes } = await startAccount(
        { ...ACCOUNT, GetRole },
        {},
        { permissions_boundary: 'limits' },
      )
      expect(await infrastructure.create(SPEC, () => undefined, signal)).toMatchObject({
        gatewaySettings: { security_groups: 'sg-gateway, sg-machines' },
        agentSettings: { security_groups: 'sg-machines', public_security_groups: 'sg-heads' },
      })
      expect(changes[0]).toMatch(/^(CreateRole|PutRolePermissionsBoundary) .*:policy\/limits/)
      const policy = changes.find((change) => change.startsWith('PutRolePolicy'))
      expect(policy?.match(/(subnet|security-group)\/[^"]+/g)).toEqual([
        'subnet/subnet-1',
        'security-group/sg-machines',
        'security-group/sg-heads',
      ])
    },
  )

  test("takes no other gateway's Elastic IP", async () => {
    const { infrastructure, changes } = await startAccount({
      DescribeAddresses: { addressesSet: [FOREIGN_AGENT, GATEWAY].map(address) },
      DescribeInstances: { reservationSet: [{ instancesSet: [{ privateIpAddress: '10.0.0.1' }] }] },
    })
    await infrastructure.expose(SPEC, 'i-1', signal)
    expect(changes).toEqual([expect.stringMatching(`^AssociateAddress .*eip-${GATEWAY}`)])
  })

  test("does not pretend to restrict ssh with the user's own security groups", async () => {
    const DescribeSecurityGroups = { securityGroupInfo: [{ groupId: 'sg-1', vpcId: 'vpc' }] }
    const settings = { create_security_groups: 'false', security_groups: 'sg-1' }
    const { infrastructure } = await startAccount({ ...ACCOUNT, DescribeSecurityGroups }, {}, settings)
    expect((await infrastructure.plan(SPEC, signal)).problems).toMatchObject([
      { message: expect.stringContaining('cannot be enforced') },
    ])
  })
})

describe('a user who may not create a role', () => {
  const issue = async (mayCopyCredential: boolean, identity = 'user/ada', variables = {}) => {
    const denied = Object.fromEntries(
      ['GetRole', 'GetInstanceProfile', 'SimulatePrincipalPolicy'].map((action) => [action, 'AccessDenied']),
    )
    const GetCallerIdentity = { Account: '123456789012', Arn: `arn:aws:iam::123456789012:${identity}` }
    const { infrastructure } = await startAccount({ ...denied, GetCallerIdentity }, variables)
    return await infrastructure.issueCredential({ ...SPEC, mayCopyCredential }, 'i-1', signal)
  }

  test('gives the gateway her own key only if she has agreed', async () => {
    expect((await issue(true)).files['credentials']?.reveal()).toContain('AKIA1')
    await expect(issue(false)).rejects.toThrow('have not agreed')
  })

  test("never gives it the root user's key, or one that expires", async () => {
    await expect(issue(true, 'root')).rejects.toThrow('never copied')
    await expect(issue(true, 'user/ada', { AWS_SESSION_TOKEN: 'token' })).rejects.toThrow('would expire')
  })
})
