import type { CpuQuota } from '@muster/clusters/planning/plan-gateways.ts'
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

/** The quotas for on-demand vCPUs. A new account often has 5 for standard instances, and none for those with GPUs. */
const CPU_QUOTAS = [
  { name: 'standard instances', code: 'L-1216C47A', flavors: /^(?!dl|hpc|inf|mac|trn)[acdhimrtz]/ },
  { name: 'G instances', code: 'L-DB2E81BA', flavors: /^(g|vt)/ },
  { name: 'P instances', code: 'L-417A185B', flavors: /^p/ },
] as const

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
  const check = async (kind: string, service: string, code: string, used: number) => {
    const quota = creates(draft, kind) ? await readQuota(session, service, code) : undefined
    if (quota === undefined || used < quota.limit) return []
    const message = `Not enough quota for ${kind}s in ${session.settings.region}: ${used} of ${quota.limit} in use, 1 more needed`
    return [{ message, hint: quota.hint }]
  }
  const { vpcs, addresses } = draft.inventory
  const problems = await Promise.all([
    check('VPC', 'vpc', 'L-F678F1CE', vpcs.length),
    check('Elastic IP', 'ec2', 'L-0263D0A3', addresses.length),
  ])
  return problems.flat()
}

/** Reads the vCPU quotas and their usage. Those that cannot be read are left out. */
export async function readCpuQuotas(session: Session): Promise<readonly CpuQuota[]> {
  const Filters = [{ Name: 'instance-state-name', Values: ['pending', 'running'] }]
  const { Reservations = [] } = await session.ec2((api, options) => api.describeInstances({ Filters }, options))
  const onDemand = Reservations.flatMap(({ Instances = [] }) => Instances).filter((one) => !one.InstanceLifecycle)
  const quotas = CPU_QUOTAS.map(async ({ name, code, flavors }) => {
    const quota = await readQuota(session, 'ec2', code)
    const used = onDemand
      .filter(({ InstanceType = '' }) => flavors.test(InstanceType))
      .reduce((sum, { CpuOptions }) => sum + (CpuOptions?.CoreCount ?? 0) * (CpuOptions?.ThreadsPerCore ?? 1), 0)
    return quota === undefined ? [] : [{ ...quota, name, flavors, used }]
  })
  return (await Promise.all(quotas)).flat()
}

async function readQuota({ services, settings, signal }: Session, ServiceCode: string, QuotaCode: string) {
  const text = await services
    .json('servicequotas:GetServiceQuota', { ServiceCode, QuotaCode }, signal)
    .catch((error: unknown) => {
      if (error instanceof CloudError) return ''
      throw error
    })
  const limit = Number(/"Value"\s*:\s*([\d.eE+]+)/.exec(text)?.[1])
  const hint = `To request more, run: aws service-quotas request-service-quota-increase --region ${settings.region} --service-code ${ServiceCode} --quota-code ${QuotaCode} --desired-value N`
  return Number.isNaN(limit) ? undefined : { limit, hint }
}
