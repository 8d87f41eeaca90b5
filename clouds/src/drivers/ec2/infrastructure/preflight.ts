import { CloudError } from '../../../cloud/cloud-error.ts'
import { ownTag } from '../../../cloud/gateway-names.ts'
import type { InfrastructurePlan, PlannedResource } from '../../../cloud/infrastructure.ts'
import { AGENT_TAG } from '../decode.ts'
import { isAwsError, permissionHint } from '../ec2-error.ts'
import { foreignEndpointOf } from '../ec2-settings.ts'
import { listStockImages } from '../stock-images.ts'
import type { Inventory } from './inventory.ts'
import { type Network, VPC_RANGE } from './network.ts'
import { type Session, tagged } from './session.ts'

type Problems = InfrastructurePlan['problems']

/** What the checks need to know about a plan. */
export interface Draft {
  readonly gateway: string
  readonly inventory: Inventory
  readonly network: Network | undefined
  readonly resources: readonly PlannedResource[]
}

/** The vCPUs of the smallest instance types, which a gateway runs on. */
const GATEWAY_CPUS = 2
/** The families that count toward the quota for standard instances. */
const STANDARD_TYPE = /^(?!dl|hpc|inf|mac|trn)[acdhimrtz]/

function creates({ resources }: Draft, kind: string): boolean {
  return resources.some((one) => one.kind === kind && one.action === 'create')
}

/** Finds missing permissions with dry runs. Actions on resources that do not exist yet cannot be tried. */
export async function checkPermissions(session: Session, draft: Draft): Promise<Problems> {
  const { gateway, network, inventory } = draft
  const DryRun = true
  const denied: string[] = []
  const attempt = async (action: string, isNeeded: boolean, request: Parameters<Session['ec2']>[0]) => {
    if (!isNeeded) return
    await session.ec2(request).catch((error: unknown) => {
      // Any other error says nothing about the permission. `DryRunOperation` means success.
      if (!(error instanceof CloudError)) throw error
      if (isAwsError(error, /^(UnauthorizedOperation|AccessDenied)$/)) denied.push(`ec2:${action}`)
    })
  }
  // Other implementations of the API may ignore the flag for some actions, and create the resource.
  const isAws = foreignEndpointOf(session.settings) === undefined
  const images =
    isAws && network !== undefined ? await listStockImages(session.call, session.settings.region, session.signal) : []
  const ImageId = images.find(({ architecture }) => architecture === 'x86_64')?.id
  const SubnetId = network?.subnets[0]
  const AvailabilityZone =
    inventory.subnets.find((one) => one.SubnetId === SubnetId)?.AvailabilityZone ?? `${session.settings.region}a`
  const own = (ResourceType: 'instance' | 'volume') => ({
    TagSpecifications: [{ ResourceType, Tags: [{ Key: AGENT_TAG, Value: ownTag(gateway) }] }],
  })
  const group = {
    DryRun,
    GroupName: gateway,
    Description: gateway,
    VpcId: network?.vpc,
    ...tagged('security-group', gateway),
  }
  await Promise.all([
    attempt('CreateVpc', isAws && creates(draft, 'VPC'), (api, options) =>
      api.createVpc({ DryRun, CidrBlock: VPC_RANGE, ...tagged('vpc', gateway) }, options),
    ),
    attempt('CreateInternetGateway', creates(draft, 'internet gateway'), (api, options) =>
      api.createInternetGateway({ DryRun, ...tagged('internet-gateway', gateway) }, options),
    ),
    attempt('CreateSecurityGroup', network !== undefined && creates(draft, 'security group'), (api, options) =>
      api.createSecurityGroup(group, options),
    ),
    attempt('AllocateAddress', creates(draft, 'Elastic IP'), (api, options) =>
      api.allocateAddress({ DryRun, Domain: 'vpc', ...tagged('elastic-ip', gateway) }, options),
    ),
    attempt('CreateVolume', true, (api, options) =>
      api.createVolume({ DryRun, AvailabilityZone, Size: 1, VolumeType: 'gp3', ...own('volume') }, options),
    ),
    attempt('RunInstances', ImageId !== undefined, (api, options) =>
      api.runInstances(
        {
          DryRun,
          ImageId,
          SubnetId,
          InstanceType: 't3.micro',
          MinCount: 1,
          MaxCount: 1,
          MetadataOptions: { HttpTokens: 'required' },
          ...own('instance'),
        },
        options,
      ),
    ),
  ])
  denied.sort()
  return denied.length === 0
    ? []
    : [{ message: `Missing permissions: ${denied.join(', ')}`, hint: permissionHint(denied) }]
}

/** Compares what a new gateway needs with the account's quotas. A quota that cannot be read is not checked. */
export async function checkQuotas(session: Session, draft: Draft): Promise<Problems> {
  const check = async (
    what: string,
    [ServiceCode, QuotaCode]: readonly [string, string],
    needed: number,
    count: () => Promise<number>,
  ) => {
    const text = await session.services
      .json('servicequotas:GetServiceQuota', { ServiceCode, QuotaCode }, session.signal)
      .catch((error: unknown) => {
        if (error instanceof CloudError) return ''
        throw error
      })
    const limit = Number(/"Value"\s*:\s*([\d.eE+]+)/.exec(text)?.[1])
    if (Number.isNaN(limit)) return []
    const used = await count()
    if (used + needed <= limit) return []
    return [
      {
        message: `Not enough quota for ${what} in ${session.settings.region}: ${used} of ${limit} in use, ${needed} more needed`,
        hint: `Free some, or run: aws service-quotas request-service-quota-increase --region ${session.settings.region} --service-code ${ServiceCode} --quota-code ${QuotaCode} --desired-value N`,
      },
    ]
  }
  const { vpcs, addresses } = draft.inventory
  const isNew = creates(draft, 'Elastic IP')
  const problems = await Promise.all([
    creates(draft, 'VPC') ? check('VPCs', ['vpc', 'L-F678F1CE'], 1, async () => vpcs.length) : [],
    isNew ? check('Elastic IPs', ['ec2', 'L-0263D0A3'], 1, async () => addresses.length) : [],
    isNew ? check('on-demand vCPUs', ['ec2', 'L-1216C47A'], GATEWAY_CPUS, () => countCpus(session)) : [],
  ])
  return problems.flat()
}

async function countCpus({ ec2 }: Session): Promise<number> {
  const Filters = [{ Name: 'instance-state-name', Values: ['pending', 'running'] }]
  const { Reservations = [] } = await ec2((api, options) => api.describeInstances({ Filters }, options))
  return Reservations.flatMap(({ Instances = [] }) => Instances)
    .filter(({ InstanceType = '', InstanceLifecycle }) => !InstanceLifecycle && STANDARD_TYPE.test(InstanceType))
    .reduce((sum, { CpuOptions }) => sum + (CpuOptions?.CoreCount ?? 0) * (CpuOptions?.ThreadsPerCore ?? 1), 0)
}
