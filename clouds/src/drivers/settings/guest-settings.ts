import type { GuestNotice } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Field } from '@muster/runtime/config/config.ts'
import type { CreateRequest } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { names } from './setting-decoders.ts'

/** A list that replaces one of the owner's settings for the machines of guests. */
export const guestNames: Field<readonly string[] | undefined> = { decode: names, default: undefined }

/** The settings of a driver whose cloud has security groups. */
export interface SecurityGroupSettings {
  readonly security_groups: readonly string[]
  readonly guest_security_groups?: readonly string[] | undefined
}

/**
 * The value of `guest_security_groups` that gives guests whatever the owner's machines get: `security_groups`, the cloud's
 * default group, or none in a network without security groups.
 */
const INHERIT = 'inherit'

const NO_GUEST_GROUPS: GuestNotice = {
  message: "This cloud accepts no guests, because their machines would join its owner's security groups.",
  hint: `In the driver's section of the agent's config file, set "guest_security_groups" to separate groups, or to "${INHERIT}" to treat guests' machines like your own. Then restart the agent.`,
}

/**
 * The security groups for a new machine. Empty for the cloud's default group.
 *
 * @throws {CloudError} invalid - the machine is a guest's, and the owner has not chosen groups for guests
 */
export function securityGroupsFor(
  { isGuest }: Pick<CreateRequest, 'isGuest'>,
  { security_groups: own, guest_security_groups: guests }: SecurityGroupSettings,
): readonly string[] {
  if (isGuest !== true) return own
  if (guests === undefined) throw new CloudError('invalid', NO_GUEST_GROUPS.message, { hint: NO_GUEST_GROUPS.hint })
  return isInherited(guests) ? own : guests
}

/** Refuses guests until the owner has chosen their security groups. */
export function securityGroupNotice(settings: SecurityGroupSettings): GuestNotice | undefined {
  return settings.guest_security_groups === undefined ? NO_GUEST_GROUPS : undefined
}

/** The lists of security groups that machines can get, each with the name of its setting. */
export function securityGroupLists(
  settings: SecurityGroupSettings,
): readonly (readonly [setting: string, groups: readonly string[]])[] {
  const { security_groups: own, guest_security_groups: guests } = settings
  const isSeparate = guests !== undefined && !isInherited(guests)
  return [['security_groups', own], ...(isSeparate ? [['guest_security_groups', guests] as const] : [])]
}

function isInherited(groups: readonly string[]): boolean {
  return groups.length === 1 && groups[0] === INHERIT
}
