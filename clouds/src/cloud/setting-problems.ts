import { isInRange, parseRange } from '@muster/protocol/network/addresses.ts'
import { DEFAULT_WIREGUARD_PORT, PUBLIC_MESH_PORT } from '@muster/protocol/wire/clusters/network.ts'
import type { SettingProblem } from './cloud.ts'

/** Maximum number of alternatives in a hint. */
const MAX_CHOICES = 20
/** Linux's ephemeral ports, from which machines pick their mesh port and batch systems their connections for jobs. */
const EPHEMERAL_PORTS = { from: 32_768, to: 60_999 }
const TCP = /^(tcp|6)$/i
const UDP = /^(udp|17)$/i
/** The ports that a machine with public access needs. */
const PUBLIC_PORTS = [
  { protocols: UDP, port: DEFAULT_WIREGUARD_PORT, name: `UDP port ${DEFAULT_WIREGUARD_PORT} (WireGuard)` },
  { protocols: TCP, port: PUBLIC_MESH_PORT, name: `TCP port ${PUBLIC_MESH_PORT} (cluster membership)` },
  { protocols: TCP, port: 22, name: 'TCP port 22 (ssh)' },
]
const PRIVATE_RANGES = ['10.0.0.0/8', '100.64.0.0/10', '172.16.0.0/12', '192.168.0.0/16']

/**
 * Reports the values of a setting that the account does not have.
 *
 * @param available - the valid values
 * @param choices - the values to suggest, if not all valid ones
 */
export function unknownValues(
  setting: string,
  configured: Iterable<string>,
  available: readonly string[],
  choices: readonly string[] = available,
): readonly SettingProblem[] {
  const listed = choices.slice(0, MAX_CHOICES).join(', ') + (choices.length > MAX_CHOICES ? ', …' : '')
  const hint = choices.length === 0 ? 'Check its spelling, and that this account may use it.' : `Use one of: ${listed}.`
  return [...configured]
    .filter((value) => !available.includes(value))
    .map((value) => ({ setting, message: `${value} was not found`, hint }))
}

/** A security group rule that allows traffic. */
export interface FirewallRule {
  readonly direction: 'inbound' | 'outbound'
  /** Name or number. Undefined means all protocols. */
  readonly protocol: string | undefined
  /** Undefined means all ports. */
  readonly fromPort: number | undefined
  readonly toPort: number | undefined
  /** False if the rule applies only to the members of a group that the machines are not in. */
  readonly mayMatchMachines: boolean
  /** False if the rule applies only to groups, to private addresses or to IPv6. */
  readonly mayMatchOutside: boolean
}

/** Whether a range in CIDR notation has public IPv4 addresses. */
export function isPublicRange(cidr: string): boolean {
  const size = parseRange(cidr)?.size
  const isWithin = (range: string) =>
    isInRange(cidr.split('/')[0] ?? '', range) && (size ?? 0) <= (parseRange(range)?.size ?? 0)
  return size !== undefined && !PRIVATE_RANGES.some(isWithin)
}

function covers(rule: FirewallRule, protocols: RegExp, ports?: typeof EPHEMERAL_PORTS): boolean {
  const { protocol, fromPort = 0, toPort = 65_535 } = rule
  return (
    (protocol === undefined || protocols.test(protocol)) &&
    (ports === undefined || (fromPort <= ports.from && toPort >= ports.to))
  )
}

/**
 * Warns of the ports that are closed to other clouds and to users. Any public source address counts as open, because an
 * owner may admit only the addresses of her other clouds.
 */
export function publicPortWarnings(
  setting: string,
  groups: readonly string[],
  rules: readonly FirewallRule[],
): readonly SettingProblem[] {
  const inbound = rules.filter(({ direction, mayMatchOutside }) => direction === 'inbound' && mayMatchOutside)
  const closed = PUBLIC_PORTS.filter(
    ({ protocols, port }) => !inbound.some((rule) => covers(rule, protocols, { from: port, to: port })),
  )
  if (closed.length === 0) return []
  const ports = new Intl.ListFormat('en-US', { type: 'disjunction' }).format(closed.map(({ name }) => name))
  return [
    {
      setting,
      isWarning: true,
      isAboutPublicPorts: true,
      message: `no rule of ${groups.join(', ')} allows ${ports} from public addresses`,
      hint: 'Add the inbound rules before you deploy a machine with public access here, such as the head of a ready-made cluster.',
    },
  ]
}

/**
 * Reports security groups with which no cluster can work, or no machine with public access. It checks only that
 * suitable rules exist, not that their address ranges are wide enough; a test machine proves more.
 *
 * @param rules - of all groups that the machines are in
 */
export function firewallProblems(
  setting: string,
  groups: readonly string[],
  rules: readonly FirewallRule[],
): readonly SettingProblem[] {
  const allows = (direction: FirewallRule['direction'], protocols: RegExp, ports?: typeof EPHEMERAL_PORTS) =>
    rules.some(
      (rule) =>
        rule.direction === direction &&
        (direction === 'outbound' || rule.mayMatchMachines) &&
        covers(rule, protocols, ports),
    )
  const problem = (traffic: string, hint: string) => {
    return [{ setting, message: `no rule of ${groups.join(', ')} allows ${traffic}`, hint }]
  }
  const port = DEFAULT_WIREGUARD_PORT
  const wireguard = { from: port, to: port }
  const checkInbound = () => {
    if (!allows('inbound', TCP, EPHEMERAL_PORTS))
      return problem('connections between machines', "Allow all TCP and UDP traffic between the group's members.")
    if (allows('inbound', UDP, wireguard)) return []
    const hint = `Allow UDP port ${port} from the group's members, and from anywhere if clusters span clouds.`
    return problem(`WireGuard (UDP port ${port})`, hint)
  }
  const checkOutbound = () => {
    if (!allows('outbound', TCP))
      return problem('outbound connections', 'Allow all outbound traffic, so that machines can reach this agent.')
    if (allows('outbound', UDP, wireguard)) return []
    return problem(`outbound WireGuard traffic (UDP port ${port})`, 'Allow all outbound UDP traffic.')
  }
  return [...checkInbound(), ...checkOutbound(), ...publicPortWarnings(setting, groups, rules)]
}
