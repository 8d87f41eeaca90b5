import { digestText } from '@muster/contexts/context/digest.ts'
import { signDeployment } from '@muster/mesh/trust/deployment.ts'
import { type DeployedMachines, type DrainedMachines, MAX_DEPLOYMENT_CHARS } from '@muster/protocol/wire/deployments.ts'
import { type Asker, decideAccess } from '../../access.ts'
import { ApiError } from '../../http/api-error.ts'
import type { Parts } from '../../parts.ts'
import { nameAudiences } from '../../sharing/audience.ts'
import { readPerson } from '../../sharing/person.ts'
import type { StoredCluster } from '../../store/clusters.ts'
import type { Repositories } from '../../store/repositories.ts'
import { requireMeshes, requireSameKey } from '../change.ts'

/** What is signed about one revision. */
export interface RevisionToSign {
  readonly revision: number
  /** Of the definition that goes with it. */
  readonly definitionVersion: number
  /** Nothing of the cluster is to be left. */
  readonly isEnding: boolean
  readonly machines: readonly DeployedMachines[]
  readonly drained: Readonly<DrainedMachines>
  readonly pausedAt: number | null
  readonly leaving: readonly string[]
  readonly destination: string | null
  readonly bundle: string | null
  /** Clouds that take part from now on. @default those that do already */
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
  wish: RevisionToSign,
): Promise<string> {
  const meshes = requireMeshes(parts)
  requireSameKey(cluster, meshes)
  const { revision, definitionVersion, isEnding, machines, drained, pausedAt, leaving, destination, bundle } = wish
  const keyring = (await read.keyrings.latest(cluster.ownerId))?.statement
  const owner = await read.accounts.byId(cluster.ownerId)
  if (owner === undefined) throw new Error(`the owner of ${cluster.id} is missing`)
  const groups = await groupsFor(read, { accountId: owner.id, askedAt: parts.clock.now() }, cluster.id, wish)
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
      // So that agents know whom they may obey while the coordinator is away.
      ...(keyring === undefined ? {} : { keyring }),
    },
    meshes.identity,
  )
  if (signed.length <= MAX_DEPLOYMENT_CHARS) return signed
  throw new ApiError('invalid-deployment', 'It names more machines than agents accept.')
}

/** Names of the owner's groups with which clouds of the cluster are shared: their agents know these, not who is in them. */
async function groupsFor(
  read: Repositories,
  owner: Asker,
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
