import type { IpPermission, SecurityGroup } from '@aws-sdk/client-ec2'
import { resourceName } from '../../../cloud/gateway-names.ts'
import { GATEWAY_PORTS, type InfrastructureSpec, type PlannedResource } from '../../../cloud/infrastructure.ts'
import { ignoreError } from '../ec2-error.ts'
import type { Inventory } from './inventory.ts'
import { requireId } from './network.ts'
import { gatewayOf, type Report, type Session, tagged, whenVisible } from './session.ts'

/** The gateway's instance, all machines of its clusters, and those with public access. */
export type GroupPart = 'gateway' | 'machines' | 'heads'

interface Rule {
  readonly protocol: string
  readonly port?: number | undefined
  /** A CIDR block or a group's ID. */
  readonly source: string
}

const PARTS: readonly GroupPart[] = ['gateway', 'machines', 'heads']
const ANYWHERE = '0.0.0.0/0'
const HEAD_MESH_PORT = 4001
const WIREGUARD_PORT = 51_820
/** Marks Muster's rules, so that those that the user adds are left alone. */
const Description = 'muster up'

function rulesOf(part: GroupPart, { sshFrom, hasCoordinator }: InfrastructureSpec, self: string): readonly Rule[] {
  if (part === 'machines') return [{ protocol: '-1', source: self }]
  const open = (port: number, protocol = 'tcp') => ({ protocol, port, source: ANYWHERE })
  const { ssh, agent, coordinator, mesh } = GATEWAY_PORTS
  const sshRules = sshFrom.map((source) => ({ protocol: 'tcp', port: ssh, source }))
  if (part === 'heads') return [...sshRules, open(HEAD_MESH_PORT), open(WIREGUARD_PORT, 'udp')]
  return [...sshRules, open(agent), ...(hasCoordinator ? [open(mesh), open(coordinator)] : [])]
}

function findGroup({ groups }: Inventory, gateway: string, part: GroupPart): SecurityGroup | undefined {
  return groups.find((group) => gatewayOf(group) === gateway && group.GroupName === resourceName(gateway, part))
}

/** The lines of the plan for the three security groups. */
export function planGroups(inventory: Inventory, spec: InfrastructureSpec): PlannedResource[] {
  const formatRule = ({ protocol, port, source }: Rule) =>
    `${port === undefined ? 'all' : `${protocol.toUpperCase()} ${port}`}${source === ANYWHERE ? '' : ` from ${source}`}`
  return PARTS.map((part) => ({
    kind: 'security group',
    name: resourceName(spec.gateway, part),
    action: findGroup(inventory, spec.gateway, part) === undefined ? 'create' : 'keep',
    detail: rulesOf(part, spec, 'each other').map(formatRule).join(', '),
  }))
}

/** Creates a group if it is missing, brings its inbound rules in line with the spec, and returns its ID. */
export async function ensureGroup(
  session: Session,
  inventory: Inventory,
  { spec, part, vpc }: { readonly spec: InfrastructureSpec; readonly part: GroupPart; readonly vpc: string },
  report: Report,
): Promise<string> {
  const { ec2 } = session
  const found = findGroup(inventory, spec.gateway, part)
  const GroupName = resourceName(spec.gateway, part)
  const request = {
    GroupName,
    Description: `Muster ${part}`,
    VpcId: vpc,
    ...tagged('security-group', spec.gateway, part),
  }
  if (found === undefined) report(`Creating security group ${GroupName}`)
  const group =
    found ?? (await whenVisible(session, () => ec2((api, options) => api.createSecurityGroup(request, options))))
  const GroupId = requireId(group.GroupId)
  const desired = rulesOf(part, spec, GroupId)
  const actual = (found?.IpPermissions ?? []).flatMap(decodeRules)
  const missing = desired.filter((rule) => !actual.some((other) => isSame(rule, other)))
  const obsolete = actual.filter((rule) => rule.isOwn && !desired.some((other) => isSame(rule, other)))
  // One at a time, because a single duplicate fails a whole request.
  for (const rule of missing) {
    const input = { GroupId, IpPermissions: [encodeRule(rule)] }
    const authorize = () => ec2((api, options) => api.authorizeSecurityGroupIngress(input, options))
    await ignoreError('InvalidPermission.Duplicate', whenVisible(session, authorize))
  }
  for (const rule of obsolete) {
    const input = { GroupId, IpPermissions: [encodeRule(rule)] }
    await ignoreError(
      'InvalidPermission.NotFound',
      ec2((api, options) => api.revokeSecurityGroupIngress(input, options)),
    )
  }
  return GroupId
}

function isSame(a: Rule, b: Rule): boolean {
  return a.protocol === b.protocol && a.port === b.port && a.source === b.source
}

function encodeRule({ protocol, port, source }: Rule): IpPermission {
  const base = { IpProtocol: protocol, FromPort: port, ToPort: port }
  if (source.startsWith('sg-')) return { ...base, UserIdGroupPairs: [{ GroupId: source, Description }] }
  if (source.includes(':')) return { ...base, Ipv6Ranges: [{ CidrIpv6: source, Description }] }
  return { ...base, IpRanges: [{ CidrIp: source, Description }] }
}

function decodeRules(permission: IpPermission) {
  const { IpProtocol: protocol = '', FromPort, IpRanges = [], Ipv6Ranges = [], UserIdGroupPairs = [] } = permission
  const sources = [
    ...IpRanges.map((one) => [one.CidrIp, one.Description]),
    ...Ipv6Ranges.map((one) => [one.CidrIpv6, one.Description]),
    ...UserIdGroupPairs.map((one) => [one.GroupId, one.Description]),
  ]
  const port = protocol === '-1' ? undefined : FromPort
  return sources.map(([source = '', text]) => ({ protocol, port, source, isOwn: text === Description }))
}
