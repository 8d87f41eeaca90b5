import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Caller } from '../access.ts'
import { findReadableCluster } from '../clusters/readable-cluster.ts'
import { SHARED_CLUSTERS } from '../clusters/shared-clusters.ts'
import { SHARED_CONTEXTS } from '../contexts/shared-contexts.ts'
import type { Resource, SharedKind } from '../sharing/kind.ts'
import type { OriginStore } from '../store/market/origins.ts'
import type { Repositories } from '../store/repositories.ts'
import { findReadable } from './readable-context.ts'

/** The original of a copy, as far as an account can read it. */
export interface Original {
  readonly id: string
  /** `NAME`, or `OWNER/NAME` if it belongs to another user. */
  readonly name: string
  readonly latest: number
  hasVersion(version: number): Promise<boolean>
}

/** A kind of resource whose copies track their origin. */
export interface CopiedKind extends Pick<SharedKind<Resource>, 'path' | 'idSchema' | 'scopes' | 'find'> {
  originsIn(read: Repositories): OriginStore
  /** @throws {ApiError} not-found - the account cannot read it */
  findOriginal(read: Repositories, caller: Caller, id: string): Promise<Original>
}

export const COPIED_CONTEXTS: CopiedKind = {
  ...SHARED_CONTEXTS,
  originsIn: ({ contextOrigins }) => contextOrigins,
  async findOriginal(read, caller, id) {
    const { context, versions, present } = await findReadable(read, caller, id)
    return {
      id,
      name: referenceOf(await present()),
      latest: context.latest.version,
      hasVersion: async (version) =>
        versions?.includes(version) ?? (await read.versions.find(context.id, version)) !== undefined,
    }
  },
}

export const COPIED_CLUSTERS: CopiedKind = {
  ...SHARED_CLUSTERS,
  originsIn: ({ clusterOrigins }) => clusterOrigins,
  async findOriginal(read, caller, id) {
    const { cluster, latest, versions } = await findReadableCluster(read, caller, id)
    const { name, ownerId } = cluster
    const owner = ownerId === caller.accountId ? undefined : (await read.accounts.loginsOf([ownerId])).get(ownerId)
    return {
      id,
      name: referenceOf({ owner, name }),
      latest,
      hasVersion: async (version) => versions?.includes(version) ?? version <= cluster.version,
    }
  },
}
