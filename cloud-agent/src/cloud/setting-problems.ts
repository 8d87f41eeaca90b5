import type { SettingProblem } from './cloud.ts'

/** Maximum number of alternatives in a hint. */
const MAX_CHOICES = 20
/** Linux's ephemeral ports, from which machines pick their mesh port and batch systems their connections for jobs. */
const EPHEMERAL_PORTS = { from: 32_768, to: 60_999 }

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
}

/**
 * Reports security groups with which no cluster can work. It checks only that suitable rules exist, not their address
 * ranges; a test machine proves more.
 *
 * @param rules - of all groups that the machines are in
 */
export function firewallProblems(
  setting: string,
  groups: readonly string[],
  rules: readonly FirewallRule[],
): readonly SettingProblem[] {
  const tcpRules = rules.filter(({ protocol = 'tcp' }) => /^(tcp|6)$/i.test(protocol))
  const allowsMembers = ({ direction, fromPort = 0, toPort = 65_535, mayMatchMachines }: FirewallRule) =>
    direction === 'inbound' && mayMatchMachines && fromPort <= EPHEMERAL_PORTS.from && toPort >= EPHEMERAL_PORTS.to
  const problem = (traffic: string, hint: string) => {
    return { setting, message: `no rule of ${groups.join(', ')} allows ${traffic}`, hint }
  }
  return [
    ...(tcpRules.some(allowsMembers)
      ? []
      : [problem('connections between machines', "Allow all TCP and UDP traffic between the group's members.")]),
    ...(tcpRules.some(({ direction }) => direction === 'outbound')
      ? []
      : [problem('outbound connections', 'Allow all outbound traffic, so that machines can reach this agent.')]),
  ]
}
