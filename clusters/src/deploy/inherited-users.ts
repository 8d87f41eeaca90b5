import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { ClusterUser, Roster } from '@muster/protocol/wire/clusters/users.ts'
import { Type } from 'typebox'
import { findHomeVolume, volumeNameOf, volumeNamesOf } from '../definition/volumes.ts'
import { listVolumes } from '../operations/volumes.ts'
import type { UserInputs } from '../planning/plan-users.ts'
import { type ClusterReference, readCluster, type VerifiedCluster } from './read-cluster.ts'

/*
 * A cluster's volumes outlive it, and so should the users who own the files on them. The coordinator keeps nothing of a
 * deleted cluster, so the browser that deletes it remembers them; the CLI writes them to the definition file.
 * A browser passes them on only to the next cluster that gets those
 * volumes: a later one may have removed some of them.
 */

const RememberedUsers = Type.Object({ roster: Roster, listed: Type.Array(ClusterUser) })
const FORMAT = storedFormat('device/remembered-users', RememberedUsers, {
  recovery: "Deploy from another device, or restore this one's keys from a backup.",
})

/** Maximum length of one cluster's users as JSON, to fit in browser storage. */
const MAX_REMEMBERED_LENGTH = 200_000

type SignedUsers = Pick<VerifiedCluster, 'active' | 'deployment'>

/** A cluster's roster, and the users of the definition that was signed with it. Undefined if it has no roster. */
export function signedUsersOf(current: SignedUsers | undefined): UserInputs['deployed'] {
  const roster = current?.deployment?.state.roster
  return roster && { roster, listed: current?.active?.definition.users ?? [] }
}

/** Whether `rememberUsers` will keep a cluster's users. */
function canRememberUsers(client: OwnerClient, current: SignedUsers): boolean {
  const users = signedUsersOf(current)
  const hasVolumes = current.active?.definition.services.some(({ volumes }) => volumes !== undefined) === true
  return (
    client.hasMemory &&
    client.isLinked() &&
    hasVolumes &&
    users !== undefined &&
    JSON.stringify(users).length <= MAX_REMEMBERED_LENGTH
  )
}

/** Stores the users of one of the account's clusters in this client. Call it before the cluster is deleted. */
export async function rememberUsers(client: OwnerClient, cluster: ClusterReference, call: CallOptions): Promise<void> {
  const current = await readCluster(client, cluster, { ...call, force: true })
  if (current.problem === undefined && canRememberUsers(client, current))
    await client.pin({ [pinOf(cluster.id)]: JSON.stringify(signedUsersOf(current)) })
}

/** Finds the deleted cluster whose home a definition attaches, or else whose volumes it gets by having the same name. */
export async function findPredecessor(
  client: OwnerClient,
  { name, definition }: { readonly name: string; readonly definition: ClusterDefinition },
  clouds: readonly Cloud[],
): Promise<UserInputs['predecessor']> {
  const home = findHomeVolume(definition)?.volume
  const names =
    home === undefined
      ? volumeNamesOf(name, definition).filter((one) => one.startsWith(`${name}.`))
      : [volumeNameOf(name, home)]
  const volume = listVolumes(clouds, client.accountId).find(
    (one) => one.isOwn && one.state === 'kept' && names.includes(one.name),
  )
  if (volume === undefined) return undefined
  const text = volume.cluster && (await client.pins())[pinOf(volume.cluster.id)]
  return { volume: volume.name, users: decodeStored(FORMAT, text, `This device's list of the users of ${volume.name}`) }
}

function pinOf(clusterId: string): string {
  return `users of ${clusterId}`
}
