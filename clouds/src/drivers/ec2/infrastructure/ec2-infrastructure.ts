import { Secret } from '@muster/protocol/secret.ts'
import { CloudError } from '../../../cloud/cloud-error.ts'
import type { GroupPart } from '../../../cloud/gateway-groups.ts'
import { resourceName } from '../../../cloud/gateway-names.ts'
import {
  type AgentCredential,
  type DriverSettings,
  GATEWAY_CREDENTIALS_FOLDER,
  type GatewayAddresses,
  type Infrastructure,
  type InfrastructurePlan,
  type InfrastructureSpec,
  type PlannedResource,
  type Site,
} from '../../../cloud/infrastructure.ts'
import { type DriverContext, decodeSettings } from '../../driver.ts'
import { connectAws, readCaller, readCertificates } from '../aws-services.ts'
import { ADDRESS_PRICE } from '../decode.ts'
import { permissionHint } from '../ec2-error.ts'
import { EC2_FIELDS } from '../ec2-settings.ts'
import { readInventory } from './inventory.ts'
import { chooseNetwork, ensureVpc, type Network, planNetwork } from './network.ts'
import { checkPermissions, checkQuotas, readCpuQuotas } from './preflight.ts'
import { deleteResource, listResources } from './removal.ts'
import { attachRole, checkRole, ensureRole, putPolicy, type RoleAccess } from './role.ts'
import { ensureGroup, planGroups } from './security-groups.ts'
import { gatewayOf, type Report, type Session, tagged, whenVisible } from './session.ts'

/** Settings that make sense only on the user's computer. */
const LOCAL_SETTINGS = new Set(['credentials', 'profile', 'certificates', 'vpc'])

/** Opens the infrastructure of one account in one region. @throws {ConfigError} if the settings are invalid */
export async function openEc2Infrastructure(
  text: DriverSettings,
  context: Pick<DriverContext, 'clock' | 'environment'>,
): Promise<Infrastructure> {
  const settings = decodeSettings(EC2_FIELDS, text)
  const connection = await connectAws(settings, context)
  const open = (signal: AbortSignal): Session => ({
    ...connection,
    settings,
    clock: context.clock,
    signal,
    ec2: (request) => connection.call(request, signal),
  })
  const portable = Object.fromEntries(Object.entries(text).filter(([key]) => !LOCAL_SETTINGS.has(key)))
  return {
    plan: (spec, signal) => plan(open(signal), spec),
    create: (spec, report, signal) => create(open(signal), spec, portable, report),
    expose: (spec, instance, signal) => expose(open(signal), spec.gateway, instance),
    issueCredential: (spec, instance, signal) => issueCredential(open(signal), spec, instance),
    list: (signal) => listResources(open(signal)),
    delete: (resource, signal) => deleteResource(open(signal), resource),
  }
}

async function plan(session: Session, spec: InfrastructureSpec): Promise<InfrastructurePlan> {
  const { gateway } = spec
  const [inventory, role] = await Promise.all([readInventory(session), checkRole(session, gateway)])
  const isCopy = role.missing.length > 0
  const description = isCopy
    ? 'a copy of your own access key'
    : 'an IAM role that can change only its own instances and volumes'
  const common = {
    credential: { description, isCopy },
    isAlwaysPublic: true,
  }
  let network: Network | undefined
  try {
    network = chooseNetwork(inventory, session.settings, gateway)
  } catch (error) {
    if (!(error instanceof CloudError)) throw error
    return { ...common, resources: [], problems: [{ message: error.message, hint: error.hint ?? '' }] }
  }
  const name = resourceName(gateway)
  const address = inventory.addresses.find((one) => gatewayOf(one) === gateway)
  const resources: PlannedResource[] = [
    ...planNetwork(network, inventory, gateway),
    ...planGroups(inventory, spec),
    { kind: 'Elastic IP', name, action: address ? 'keep' : 'create', detail: address?.PublicIp, price: ADDRESS_PRICE },
  ]
  if (!isCopy) resources.push({ kind: 'IAM role', name, action: role.exists ? 'keep' : 'create' })
  const draft = { gateway, inventory, network, resources }
  const problems = await Promise.all([
    checkPermissions(session, draft),
    checkQuotas(session, draft),
    isCopy ? checkCopy(session, role) : [],
  ])
  return { ...common, resources, problems: problems.flat(), cpuQuotas: await readCpuQuotas(session) }
}

/** Returns why the user's own credential must not be copied, if there is a reason. */
async function checkCopy({ credentials, services, signal }: Session, { missing }: RoleAccess) {
  const isTemporary = (await credentials()).sessionToken !== undefined
  if (!isTemporary && !(await readCaller(services, signal)).arn.endsWith(':root')) return []
  const reason = isTemporary
    ? 'your own credentials would expire there within hours'
    : "the root user's key is never copied"
  return [{ message: `You may not create an IAM role for the gateway, and ${reason}`, hint: permissionHint(missing) }]
}

async function create(
  session: Session,
  spec: InfrastructureSpec,
  portable: DriverSettings,
  report: Report,
): Promise<Site> {
  const { gateway } = spec
  const { settings } = session
  const [inventory, role] = await Promise.all([readInventory(session), checkRole(session, gateway)])
  const chosen = chooseNetwork(inventory, settings, gateway)
  const hasRole = role.missing.length === 0
  // The role comes first: it is the most likely to be denied, and takes the longest to become visible.
  if (hasRole && !role.exists) report(`Creating IAM role ${resourceName(gateway)}`)
  if (hasRole) await ensureRole(session, gateway)
  const { vpc, subnets } = chosen ?? (await ensureVpc(session, inventory, gateway, report))
  const group = (part: GroupPart) => ensureGroup(session, inventory, { spec, part, vpc }, report)
  const own = await group('gateway')
  const machines = [await group('machines'), ...settings.security_groups]
  const heads = [await group('heads'), ...settings.public_security_groups]
  const guests = settings.guest_security_groups?.filter((id) => id.startsWith('sg-')) ?? []
  if (hasRole) await putPolicy(session, { gateway, subnets, groups: [...machines, ...heads, ...guests] })
  if (!inventory.addresses.some((one) => gatewayOf(one) === gateway)) {
    report('Allocating an Elastic IP')
    await session.ec2((api, options) =>
      api.allocateAddress({ Domain: 'vpc', ...tagged('elastic-ip', gateway) }, options),
    )
  }
  const subnet = subnets.join(', ')
  // Some images default to gp2, which costs more than the plan says.
  const diskType = settings.disk_type ?? 'gp3'
  return {
    gatewaySettings: { subnet, security_groups: `${own}, ${machines[0]}`, disk_type: diskType },
    // Without a NAT gateway, which costs as much as nine addresses, a machine needs an address to reach the internet.
    agentSettings: {
      ...portable,
      subnet,
      security_groups: machines.join(', '),
      public_security_groups: heads.join(', '),
      public_addresses: 'on',
      disk_type: diskType,
    },
    forwardsPorts: false,
    isGatewayPublic: false,
  }
}

async function expose(session: Session, gateway: string, InstanceId: string): Promise<GatewayAddresses> {
  const { ec2 } = session
  const { Addresses = [] } = await ec2((api, options) => api.describeAddresses({}, options))
  const own = Addresses.filter((one) => gatewayOf(one) === gateway)
  const address = own.find((one) => one.InstanceId === InstanceId) ?? own[0]
  const { Reservations } = await whenVisible(session, () =>
    ec2((api, options) => api.describeInstances({ InstanceIds: [InstanceId] }, options)),
  )
  const inside = Reservations?.[0]?.Instances?.[0]?.PrivateIpAddress
  if (!address?.PublicIp || !inside) {
    throw new CloudError('unavailable', "EC2 does not show the gateway's addresses yet", {
      hint: 'Run the command again.',
    })
  }
  if (address.InstanceId !== InstanceId) {
    const input = { AllocationId: address.AllocationId, InstanceId, AllowReassociation: true }
    await whenVisible(session, () => ec2((api, options) => api.associateAddress(input, options)))
  }
  return { public: address.PublicIp, private: inside }
}

async function issueCredential(session: Session, spec: InfrastructureSpec, instance: string): Promise<AgentCredential> {
  const role = await checkRole(session, spec.gateway)
  const { certificates } = session.settings
  const isFromMetadata = role.missing.length === 0
  const files: Record<string, Secret> = {}
  if (certificates !== undefined) files['certificates'] = new Secret(await readCertificates(certificates))
  if (isFromMetadata) await attachRole(session, spec.gateway, instance)
  else files['credentials'] = await copyKey(session, spec, role)
  // Each file has the name of its setting.
  const settings = Object.fromEntries(Object.keys(files).map((name) => [name, `${GATEWAY_CREDENTIALS_FOLDER}/${name}`]))
  return { files, settings, isFromMetadata }
}

async function copyKey(session: Session, { mayCopyCredential }: InfrastructureSpec, role: RoleAccess): Promise<Secret> {
  const [problem] = await checkCopy(session, role)
  if (problem !== undefined || !mayCopyCredential) {
    const message =
      problem?.message ??
      'You may not create an IAM role, and have not agreed to copying your access key to the gateway'
    throw new CloudError('denied', message, { hint: permissionHint(role.missing) })
  }
  const { accessKeyId, secretAccessKey } = await session.credentials()
  return new Secret(`[default]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`)
}
