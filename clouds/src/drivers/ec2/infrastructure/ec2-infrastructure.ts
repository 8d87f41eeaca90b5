import { countAddresses } from '@muster/protocol/network/addresses.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { CloudError } from '../../../cloud/cloud-error.ts'
import { type GroupPart, planSecurityGroups } from '../../../cloud/gateway-groups.ts'
import { resourceName } from '../../../cloud/gateway-names.ts'
import {
  type AgentCredential,
  type DriverSettings,
  GATEWAY_CREDENTIALS_FOLDER,
  type GatewayAddresses,
  type Infrastructure,
  type InfrastructurePlan,
  type InfrastructureSpec,
  type Launch,
  type PlannedResource,
  type Site,
} from '../../../cloud/infrastructure.ts'
import { type DriverContext, decodeSettings } from '../../driver.ts'
import { certificatesIn } from '../../settings/client-files.ts'
import { connectAws, readCaller, readCertificates } from '../aws-services.ts'
import { ADDRESS_PRICE } from '../decode.ts'
import { isAwsError, permissionHint, ROLE_HINT } from '../ec2-error.ts'
import { EC2_FIELDS, type Ec2Settings, isOtherPartition } from '../ec2-settings.ts'
import { type Inventory, readInventory } from './inventory.ts'
import { chooseNetwork, ensureVpc, isGatewayPublic, type Network, planNetwork } from './network.ts'
import { checkKey, checkLaunches, checkPermissions, checkQuotas, readCpuQuotas } from './preflight.ts'
import { deleteResource, listResources } from './removal.ts'
import {
  attachRole,
  checkGivenProfile,
  checkRole,
  ensureRole,
  profileName,
  putPolicy,
  type RoleAccess,
} from './role.ts'
import { describeRole } from './role-template.ts'
import { ensureGroup, planGroups } from './security-groups.ts'
import { gatewayOf, type Report, type Session, tagged, whenVisible } from './session.ts'

/** Settings that make sense only on the user's computer. */
const LOCAL_SETTINGS = new Set(['credentials', 'profile', 'certificates', 'vpc'])

/** Opens the infrastructure of one account in one region. @throws {ConfigError} if the settings are invalid */
export async function openEc2Infrastructure(
  text: DriverSettings,
  context: Omit<DriverContext, 'stateFolder'>,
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
    checkLaunches: (spec, launches, signal) => tryLaunches(open(signal), spec, launches),
    describeRole: (signal) => describeRole(open(signal)),
    expose: (spec, instance, signal) => expose(open(signal), spec.gateway, instance),
    issueCredential: (spec, instance, signal) => issueCredential(open(signal), spec, instance),
    list: (signal) => listResources(open(signal)),
    delete: (resource, signal) => deleteResource(open(signal), resource),
  }
}

async function plan(session: Session, spec: InfrastructureSpec): Promise<InfrastructurePlan> {
  const { gateway } = spec
  const { settings } = session
  const isRoleGiven = settings.instance_profile !== undefined
  const [inventory, role] = await Promise.all([readInventory(session), checkRole(session, gateway)])
  const isCopy = role.missing.length > 0
  const description = isCopy
    ? 'a copy of your own access key. To avoid that, see "muster up --print-role"'
    : isRoleGiven
      ? `the instance profile ${profileName(session, gateway)}`
      : 'an IAM role that can change only its own instances and volumes'
  const common = {
    credential: { description, isCopy },
    isAlwaysPublic: settings.public_addresses ?? true,
  }
  let network: Network | undefined
  try {
    network = chooseNetwork(inventory, settings, gateway)
    requireUsableSettings(settings, inventory, network, spec)
  } catch (error) {
    if (!(error instanceof CloudError)) throw error
    return { ...common, resources: [], problems: [{ message: error.message, hint: error.hint ?? '' }] }
  }
  const name = resourceName(gateway)
  const address = inventory.addresses.find((one) => gatewayOf(one) === gateway)
  const resources: PlannedResource[] = [
    ...planNetwork(network, inventory, gateway, settings),
    ...(settings.create_security_groups ? planGroups(inventory, spec) : [planGivenGroups(settings, spec)]),
  ]
  if (isGatewayPublic(settings))
    resources.push({
      kind: 'Elastic IP',
      name,
      action: address ? 'keep' : 'create',
      detail: address?.PublicIp,
      price: ADDRESS_PRICE,
    })
  const action = isRoleGiven ? 'reuse' : role.exists ? 'keep' : 'create'
  if (!isCopy) resources.push({ kind: 'IAM role', name: profileName(session, gateway), action })
  const draft = { gateway, inventory, network, resources }
  const problems = await Promise.all([
    checkPermissions(session, draft),
    checkQuotas(session, draft),
    checkKey(session),
    isCopy ? checkCopy(session, role) : checkGivenProfile(session, gateway),
  ])
  const subnets = inventory.subnets.filter(({ SubnetId = '' }) => network?.subnets.includes(SubnetId))
  const networkSize = countAddresses(subnets.map(({ CidrBlock }) => CidrBlock))
  return { ...common, resources, networkSize, problems: problems.flat(), cpuQuotas: await readCpuQuotas(session) }
}

/** Refuses security groups that machines cannot have, and settings that would have no effect. @throws {CloudError} invalid */
function requireUsableSettings(
  settings: Ec2Settings,
  { groups }: Inventory,
  network: Network | undefined,
  spec: InfrastructureSpec,
): void {
  const vpc = network?.vpc ?? groups.find((one) => gatewayOf(one) === spec.gateway)?.VpcId
  const usable = groups.filter(({ VpcId }) => VpcId === vpc).map(({ GroupId }) => GroupId)
  const unknown = settings.security_groups.find((id) => !usable.includes(id))
  if (unknown !== undefined) {
    throw new CloudError('invalid', `${vpc ?? 'A new VPC'} has no security group ${unknown}`, {
      hint: "Correct --set security_groups=ID, or choose the group's network with --set subnet=ID.",
    })
  }
  if (settings.create_security_groups) return
  if (settings.security_groups.length === 0)
    throw new CloudError('invalid', 'The machines would have no security group', {
      hint: 'Add --set security_groups=ID.',
    })
  if (!spec.sshFrom.includes('0.0.0.0/0')) {
    throw new CloudError('invalid', "--ssh-from cannot be enforced without Muster's own security groups", {
      hint: 'Use --ssh-from 0.0.0.0/0, which leaves it to the rules of your groups.',
    })
  }
}

function planGivenGroups({ security_groups }: Ec2Settings, spec: InfrastructureSpec): PlannedResource {
  const lines = planSecurityGroups({ ...spec, sshFrom: ['your network'] }, () => false)
  const rules = lines.filter(({ name }) => spec.isOpen || name !== resourceName(spec.gateway, 'heads'))
  const detail = `must allow ${rules.map((one) => one.detail).join(', ')}`
  return { kind: 'security group', name: security_groups.join(', '), action: 'reuse', detail }
}

async function tryLaunches(session: Session, { gateway }: InfrastructureSpec, launches: readonly Launch[]) {
  const { settings } = session
  const inventory = await readInventory(session)
  const own = inventory.subnets.flatMap((one) => (gatewayOf(one) === gateway ? (one.SubnetId ?? []) : []))
  const subnets = chooseNetwork(inventory, settings, gateway)?.subnets ?? own
  return await checkLaunches(session, gateway, launches, (isGateway) => ({
    ...settings,
    subnet: isGateway && settings.gateway_subnet !== undefined ? [settings.gateway_subnet] : subnets,
    public_addresses: settings.public_addresses ?? true,
    disk_type: settings.disk_type ?? 'gp3',
  }))
}

/** @returns whether the gateway has a role that Muster manages */
async function ensureOwnRole(session: Session, spec: InfrastructureSpec, report: Report): Promise<boolean> {
  const role = await checkRole(session, spec.gateway)
  if (role.missing.length > 0 || session.settings.instance_profile !== undefined) return false
  if (!role.exists) report(`Creating IAM role ${profileName(session, spec.gateway)}`)
  try {
    await ensureRole(session, spec.gateway)
    return true
  } catch (error) {
    const mayCopy =
      spec.mayCopyCredential && isAwsError(error, 'AccessDenied') && (await checkCopy(session, role)).length === 0
    if (!mayCopy || (await checkRole(session, spec.gateway)).exists) throw error
    report('You may not create the role, so the gateway gets a copy of your access key')
    return false
  }
}

/** Returns why the user's own credential must not be copied, if there is a reason. */
async function checkCopy({ credentials, services, signal }: Session, { missing }: RoleAccess) {
  const isTemporary = (await credentials()).sessionToken !== undefined
  if (!isTemporary && !(await readCaller(services, signal)).arn.endsWith(':root')) return []
  const reason = isTemporary
    ? 'your own credentials would expire there within hours'
    : "the root user's key is never copied"
  return [{ message: `You may not create an IAM role for the gateway, and ${reason}`, hint: roleHint(missing) }]
}

function roleHint(missing: readonly string[]): string {
  return missing.length === 0 ? ROLE_HINT : `${permissionHint(missing)} ${ROLE_HINT}`
}

async function create(
  session: Session,
  spec: InfrastructureSpec,
  portable: DriverSettings,
  report: Report,
): Promise<Site> {
  const { gateway } = spec
  const { settings } = session
  const inventory = await readInventory(session)
  const chosen = chooseNetwork(inventory, settings, gateway)
  // The role comes first: it is the most likely to be denied, and takes the longest to become visible.
  const hasRole = await ensureOwnRole(session, spec, report)
  const { vpc, subnets } = chosen ?? (await ensureVpc(session, inventory, gateway, report))
  const group = async (part: GroupPart) =>
    settings.create_security_groups ? [await ensureGroup(session, inventory, { spec, part, vpc }, report)] : []
  const own = await group('gateway')
  const machines = [...(await group('machines')), ...settings.security_groups]
  const heads = [...(await group('heads')), ...settings.public_security_groups]
  const guests = settings.guest_security_groups?.filter((id) => id.startsWith('sg-')) ?? []
  if (hasRole) await putPolicy(session, { gateway, subnets, groups: [...machines, ...heads, ...guests] })
  if (isGatewayPublic(settings) && !inventory.addresses.some((one) => gatewayOf(one) === gateway)) {
    report('Allocating an Elastic IP')
    await session.ec2((api, options) =>
      api.allocateAddress({ Domain: 'vpc', ...tagged('elastic-ip', gateway) }, options),
    )
  }
  const subnet = subnets.join(', ')
  // Some images default to gp2, which costs more than the plan says.
  const diskType = settings.disk_type ?? 'gp3'
  return {
    gatewaySettings: {
      subnet: settings.gateway_subnet ?? subnet,
      security_groups: [...own, ...machines].join(', '),
      disk_type: diskType,
    },
    apiUrls: [
      settings.endpoint ?? (isOtherPartition(settings.region) ? '' : `https://ec2.${settings.region}.amazonaws.com`),
    ].filter(Boolean),
    // Without a NAT gateway, which costs as much as nine addresses, a machine needs an address to reach the internet.
    agentSettings: {
      ...portable,
      subnet,
      security_groups: machines.join(', '),
      ...(heads.length > 0 && { public_security_groups: heads.join(', ') }),
      public_addresses: portable['public_addresses'] ?? 'on',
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
  if (inside && !isGatewayPublic(session.settings)) return { public: inside, private: inside }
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
  const isFromMetadata = role.exists
  const files: Record<string, Secret> = {}
  if (certificates !== undefined)
    files['certificates'] = new Secret(certificatesIn(await readCertificates(certificates)))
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
    throw new CloudError('denied', message, { hint: roleHint(role.missing) })
  }
  const { accessKeyId, secretAccessKey } = await session.credentials()
  return new Secret(`[default]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`)
}
