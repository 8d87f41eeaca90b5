import type { SettingProblem } from '../../cloud/cloud.ts'
import { type FirewallRule, firewallProblems, isPublicRange, unknownValues } from '../../cloud/setting-problems.ts'
import type { Resource } from './neutron.ts'

/** Checks that the requested groups, or else the default group, exist and let a cluster work. */
export function checkSecurityGroups(
  setting: string,
  requested: readonly string[],
  all: readonly Resource<'security_group'>[],
): readonly SettingProblem[] {
  const names = all.map(({ name }) => name)
  const unknown = unknownValues(setting, requested, [...names, ...all.map(({ id }) => id)], names)
  if (unknown.length > 0) return unknown
  const ambiguous = requested.find((name) => names.indexOf(name) !== names.lastIndexOf(name))
  if (ambiguous !== undefined) {
    return [{ setting, message: `several groups are named ${ambiguous}`, hint: "Use the group's ID." }]
  }
  const selected = requested.length === 0 ? ['default'] : requested
  const groups = all.filter(({ id, name }) => selected.includes(id) || selected.includes(name))
  // Neutron creates the default group with the project's first port.
  if (groups.length === 0) return []
  const rules = groups.flatMap(({ security_group_rules = [] }) => security_group_rules)
  return firewallProblems(
    setting,
    selected,
    rules.map(
      (rule): FirewallRule => ({
        direction: rule.direction === 'ingress' ? 'inbound' : 'outbound',
        protocol: rule.protocol ?? undefined,
        fromPort: rule.port_range_min ?? undefined,
        toPort: rule.port_range_max ?? undefined,
        mayMatchMachines: !rule.remote_group_id || groups.some(({ id }) => id === rule.remote_group_id),
        mayMatchOutside:
          !rule.remote_group_id && rule.ethertype !== 'IPv6' && isPublicRange(rule.remote_ip_prefix || '0.0.0.0/0'),
      }),
    ),
  )
}
