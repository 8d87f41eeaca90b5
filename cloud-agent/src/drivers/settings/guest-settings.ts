import type { GuestNotice } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Field } from '@muster/runtime/config/config.ts'
import type { CreateRequest } from '../../cloud/cloud.ts'
import { names } from './setting-decoders.ts'

/** A list that replaces one of the owner's settings for the machines of guests. */
export const guestNames: Field<readonly string[] | undefined> = { decode: names, default: undefined }

/** The settings of a driver whose cloud has security groups. */
export interface SecurityGroupSettings {
  readonly security_groups: readonly string[]
  readonly guest_security_groups?: readonly string[] | undefined
}

/** The security groups for a new machine. Empty for the cloud's default group. */
export function securityGroupsFor(
  { isGuest }: Pick<CreateRequest, 'isGuest'>,
  settings: SecurityGroupSettings,
): readonly string[] {
  return (isGuest === true ? settings.guest_security_groups : undefined) ?? settings.security_groups
}

/** Returns a notice unless guests have security groups of their own. */
export function securityGroupNotice(settings: SecurityGroupSettings): GuestNotice | undefined {
  if (settings.guest_security_groups !== undefined) return undefined
  return {
    isRefused: false,
    message: "Guests' machines join the same security groups as yours, so they can reach whatever those groups can.",
    hint: 'Set "guest_security_groups" in the driver\'s section of the agent\'s config file, and restart the agent.',
  }
}

/** The lists of security groups that machines can get, each with the name of its setting. */
export function securityGroupLists(
  settings: SecurityGroupSettings,
): readonly (readonly [setting: string, groups: readonly string[]])[] {
  const { security_groups: own, guest_security_groups: guests } = settings
  return [['security_groups', own], ...(guests === undefined ? [] : [['guest_security_groups', guests] as const])]
}
