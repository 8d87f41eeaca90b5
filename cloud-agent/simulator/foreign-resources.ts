import type { Instance, InstanceTags } from '@muster/clouds/cloud/cloud.ts'
import { instanceName, volumeName } from '@muster/clouds/cloud/instance-name.ts'
import type { Volume, VolumeTags } from '@muster/clouds/cloud/volumes.ts'
import { reportForeignChange } from './foreign-changes.ts'

/** The tag of another owner's agent, which works in the same account as the agent under test. */
export const FOREIGN_AGENT = 'gwffffffffff'

/** The tags of that agent's machine. */
export const FOREIGN_INSTANCE: InstanceTags = {
  name: instanceName('clu_foreign', { service: 'head', cloud: 'here', slot: 0, generation: 1 }),
  agent: FOREIGN_AGENT,
}

/** The tags of that agent's volume. */
export const FOREIGN_VOLUME: VolumeTags = {
  name: volumeName('foreign'),
  agent: FOREIGN_AGENT,
  label: `acc_${'f'.repeat(26)}/lab.home@mallory`,
}

/** The names of a machine and a volume that look like Muster's, but that somebody has created by hand, without tags. */
export const UNTAGGED = {
  instance: instanceName('clu_foreign', { service: 'head', cloud: 'here', slot: 1, generation: 1 }),
  volume: volumeName('untagged'),
}

const ID_PREFIX = 'foreign-'

/** Drops the other agent's entries from a driver's list. */
export function withoutForeign<T extends Instance | Volume>(listed: readonly T[]): readonly T[] {
  return listed.filter(({ tags }) => tags?.agent !== FOREIGN_AGENT)
}

/**
 * The machines of others in a simulated cloud.
 *
 * @param own - a machine of the agent under test; the other agent then has one that seems to be of the same cluster
 */
export function foreignInstances(own: InstanceTags | undefined): readonly Instance[] {
  const lookalikes = own === undefined ? [] : [{ name: lookalikeOf(own.name), agent: FOREIGN_AGENT }]
  return [undefined, FOREIGN_INSTANCE, ...lookalikes].map((tags, at) => ({
    id: `${ID_PREFIX}vm-${at}`,
    tags,
    state: 'running',
    createdAt: 0,
    failure: undefined,
    addresses: [],
  }))
}

/**
 * The volumes of others in a simulated cloud. They are detached, so the cloud would let anybody take or delete them.
 *
 * @param own - a volume of the agent under test; the other agent then has one with the same label
 */
export function foreignVolumes(own: VolumeTags | undefined): readonly Volume[] {
  const lookalikes = own === undefined ? [] : [{ ...own, name: lookalikeOf(own.name), agent: FOREIGN_AGENT }]
  return [undefined, FOREIGN_VOLUME, ...lookalikes].map((tags, at) => ({
    id: `${ID_PREFIX}volume-${at}`,
    tags,
    zone: undefined,
    isShareable: false,
    createdAt: 0,
    state: 'ready',
    error: undefined,
    sizeGiB: 1,
    attachments: [],
  }))
}

/** Reports and rejects an action on one of the `foreignInstances` or `foreignVolumes`. */
export function rejectIfForeign(action: string, id: string): void {
  if (!id.startsWith(ID_PREFIX)) return
  reportForeignChange(`${action} ${id}`)
  throw new Error(`${id} belongs to another owner`)
}

/** Changes the last character of a name, which is part of its hash. */
function lookalikeOf(name: string): string {
  return name.slice(0, -1) + (name.endsWith('a') ? 'b' : 'a')
}
