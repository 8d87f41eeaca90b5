import type { InstanceTags } from './cloud.ts'
import { instanceName, volumeName } from './instance-name.ts'
import type { VolumeTags } from './volumes.ts'

const GATEWAY_ID = /^gw[0-9a-f]{10}$/
/** Marks the gateway's own instance and volume, so that its agent does not take them for leftovers of a cluster. */
const OWN_SUFFIX = 'own'
/** The part of a state volume's name that tells its generations apart. */
const GENERATION_CHARS = 9

/** The format of a gateway's backups. */
export const GATEWAY_FORMAT = 2

/**
 * Makes a gateway's ID from five random bytes. The ID is also the tag of the gateway's cloud agent, so every instance
 * and volume of its clusters carries it.
 */
export function gatewayId(bytes: Uint8Array): string {
  return `gw${Buffer.from(bytes.subarray(0, 5)).toString('hex')}`
}

/** Whether a string has the format of a gateway's ID. */
export function isGatewayId(text: string): boolean {
  return GATEWAY_ID.test(text)
}

/** The name of a gateway's network, router, security group or the like: `muster-gw0123456789-machines`. */
export function resourceName(gateway: string, part?: string): string {
  return part === undefined ? `muster-${gateway}` : `muster-${gateway}-${part}`
}

/** A name for a gateway's new credential. Clouds refuse the name of an earlier one that still exists. */
export function credentialName(gateway: string, earlier: readonly { readonly name: string }[]): string {
  for (let number = 1; ; number += 1) {
    const name = resourceName(gateway, number === 1 ? undefined : `${number}`)
    if (!earlier.some((one) => one.name === name)) return name
  }
}

/** Returns the gateway's ID in a name from `resourceName`, or undefined for any other name. */
export function gatewayInName(name: string): string | undefined {
  return /^muster-(gw[0-9a-f]{10})(-|$)/.exec(name)?.[1]
}

/** The agent tag of a gateway's own instance and state volume. */
export function ownTag(gateway: string): string {
  return gateway + OWN_SUFFIX
}

/**
 * The tags of a gateway's instance.
 *
 * @param generation - differs for each instance of this gateway, because EC2 remembers the name as a token
 */
export function gatewayInstanceTags(gateway: string, generation: number): InstanceTags {
  return { name: instanceName(gateway, { service: 'gateway', cloud: '', slot: 0, generation }), agent: ownTag(gateway) }
}

/**
 * The tags of a gateway's state volume.
 *
 * @param owner - who set it up, such as `ada@laptop`, for telling the gateways in a shared project apart
 * @param generation - as in `gatewayInstanceTags`
 */
export function stateVolumeTags(gateway: string, owner: string, generation: number): VolumeTags {
  const label = `gateway:${owner.replaceAll(/[^\w.@-]/g, '-').slice(0, 100)}`
  return {
    name: stateVolumePrefix(gateway) + volumeName(gateway, generation).slice(-GENERATION_CHARS),
    agent: ownTag(gateway),
    label,
  }
}

/** Independent of `GATEWAY_FORMAT`, so that a state volume has the same name in every version. */
function stateVolumePrefix(gateway: string): string {
  return volumeName(gateway, 'format', 2).slice(0, -GENERATION_CHARS)
}

/** Returns the gateway that an agent tag belongs to, and whether it marks the gateway's own instance or volume. */
export function gatewayOfTag(tag: string): { readonly gateway: string; readonly isOwn: boolean } | undefined {
  const isOwn = tag.endsWith(OWN_SUFFIX)
  const gateway = isOwn ? tag.slice(0, -OWN_SUFFIX.length) : tag
  return isGatewayId(gateway) ? { gateway, isOwn } : undefined
}
