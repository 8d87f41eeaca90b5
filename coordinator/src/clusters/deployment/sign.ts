import { digestText } from '@muster/contexts/context/digest.ts'
import { signDeployment } from '@muster/mesh/trust/deployment.ts'
import {
  type DeployedMachines,
  type DrainedMachines,
  MAX_DEPLOYMENT_CHARS,
} from '@muster/protocol/wire/clusters/deployments.ts'
import { type Caller, decideAccess } from '../../access.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import type { Parts } from '../../parts.ts'
import { nameAudiences } from '../../sharing/audience.ts'
import { readPerson } from '../../sharing/person.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'
import type { Repositories } from '../../store/repositories.ts'
import { requireMeshes, requireSameKey } from '../change.ts'

/** The signed content of one revision. */
export interface RevisionToSign {
  readonly revision: number
  /** Version of the accompanying definition. */
  readonly definitionVersion: number
  /** All machines of the cluster must be deleted. */
  readonly isEnding: boolean
  readonly machines: readonly DeployedMachines[]
  readonly drained: Readonly<DrainedMachines>
  readonly pausedAt: number | null
  readonly leaving: readonly string[]
  readonly destination: string | null
  readonly bundle: string | null
  /** The clouds in this revision. @default the current clouds */
  readonly clouds?: readonly { readonly cloudId: string }[]
}

/**
 * Signs one revision of a deployment.
 *
 * @returns the compact JWS
 * @throws {ApiError} mesh-off, key-changed, invalid-deployment
 */
export async function signRevision(
  parts: Parts,
  read: Repositories,
  cluster: StoredCluster,
  input: RevisionToSign,
): Promise<string> {
  const meshes = requireMeshes(parts)
  requireSameKey(cluster, meshes)
  const { revision, definitionVersion, isEnding, machines, drained, pausedAt, leaving, destination, bundle } = input
  const keyring = (await read.keyrings.latest(cluster.ownerId))?.statement
  const owner = await read.accounts.byId(cluster.ownerId)
  if (owner === undefined) throw new Error(`the owner of ${cluster.id} is missing`)
  const groups = await groupsFor(read, { accountId: owner.id, requestedAt: parts.clock.now() }, cluster.id, input)
  const signed = await signDeployment(
    {
      cluster: cluster.id,
      owner: owner.id,
      login: owner.login,
      ...(groups.length === 0 ? {} : { groups: [...groups] }),
      revision,
      issuedAt: parts.clock.now(),
      definition: definitionVersion,
      isEnding,
      machines: [...machines],
      ...(drained.length === 0 ? {} : { drained: [...drained] }),
      ...(pausedAt === null ? {} : { isPaused: true }),
      ...(leaving.length === 0 ? {} : { leaving: [...leaving] }),
      ...(destination === null ? {} : { destination }),
      ...(bundle === null ? {} : { bundle: digestText(bundle) }),
      // Lets agents verify `--via` orders while the coordinator is unavailable.
      ...(keyring === undefined ? {} : { keyring }),
    },
    meshes.identity,
  )
  if (signed.length <= MAX_DEPLOYMENT_CHARS) return signed
  throw new ApiError('invalid-deployment', 'The deployment lists more machines than agents accept.')
}

/**
 * Returns the names of the owner's groups with which the cluster's clouds are shared. Agents know groups by name only,
 * not their members.
 */
async function groupsFor(
  read: Repositories,
  owner: Caller,
  clusterId: string,
  { clouds }: Pick<RevisionToSign, 'clouds'>,
): Promise<readonly string[]> {
  const { audiences } = decideAccess(await readPerson(read, owner), 'use')
  const parts = clouds ?? (await read.deployedClouds.ofCluster(clusterId))
  const groups = audiences.filter((audience) => audience !== owner.accountId)
  const shares = await read.shares.strongest(
    parts.map(({ cloudId }) => cloudId),
    groups,
  )
  return [...(await nameAudiences(read, [...new Set([...shares.values()].map(({ audience }) => audience))])).values()]
}
