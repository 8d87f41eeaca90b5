import type { IpPermission, SecurityGroup } from '@aws-sdk/client-ec2'
import {
  type GroupPart,
  type IngressRule,
  isSameRule,
  planSecurityGroups,
  rulesOf,
} from '../../../cloud/gateway-groups.ts'
import { resourceName } from '../../../cloud/gateway-names.ts'
import type { InfrastructureSpec, PlannedResource } from '../../../cloud/infrastructure.ts'
import { ignoreError } from '../ec2-error.ts'
import type { Inventory } from './inventory.ts'
import { requireId } from './network.ts'
import { gatewayOf, type Report, type Session, tagged, whenVisible } from './session.ts'

/** Marks Muster's rules, so that those that the user adds are left alone. */
const Description = 'muster up'

function findGroup({ groups }: Inventory, gateway: string, part: GroupPart): SecurityGroup | undefined {
  return groups.find((group) => gatewayOf(group) === gateway && group.GroupName === resourceName(gateway, part))
}

/** The lines of the plan for the three security groups. */
export function planGroups(inventory: Inventory, spec: InfrastructureSpec): PlannedResource[] {
  return planSecurityGroups(spec, (part) => findGroup(inventory, spec.gateway, part) !== undefined)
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
  const missing = desired.filter((rule) => !actual.some((other) => isSameRule(rule, other)))
  const obsolete = actual.filter((rule) => rule.isOwn && !desired.some((other) => isSameRule(rule, other)))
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

function encodeRule({ protocol, port, source }: IngressRule): IpPermission {
  const base = { IpProtocol: protocol === 'all' ? '-1' : protocol, FromPort: port, ToPort: port }
  if (source.startsWith('sg-')) return { ...base, UserIdGroupPairs: [{ GroupId: source, Description }] }
  if (source.includes(':')) return { ...base, Ipv6Ranges: [{ CidrIpv6: source, Description }] }
  return { ...base, IpRanges: [{ CidrIp: source, Description }] }
}

function decodeRules(permission: IpPermission) {
  const { IpProtocol = '', FromPort, IpRanges = [], Ipv6Ranges = [], UserIdGroupPairs = [] } = permission
  const sources = [
    ...IpRanges.map((one) => [one.CidrIp, one.Description]),
    ...Ipv6Ranges.map((one) => [one.CidrIpv6, one.Description]),
    ...UserIdGroupPairs.map((one) => [one.GroupId, one.Description]),
  ]
  const [protocol, port] = IpProtocol === '-1' ? ['all', undefined] : [IpProtocol, FromPort]
  return sources.map(([source = '', text]) => ({ protocol, port, source, isOwn: text === Description }))
}
