import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import type { Asker } from '../access.ts'
import { findReadableCluster } from '../clusters/readable-cluster.ts'
import { SHARED_CLUSTERS } from '../clusters/shared-clusters.ts'
import { SHARED_CONTEXTS } from '../contexts/shared-contexts.ts'
import type { SharedKind, Thing } from '../sharing/kind.ts'
import type { OriginStore } from '../store/origins.ts'
import type { Repositories } from '../store/repositories.ts'
import { findReadable } from './readable-context.ts'

/** What was copied, as far as an account may read it. */
export interface Original {
  readonly id: string
  /** `NAME`, or `OWNER/NAME` of somebody else's. */
  readonly name: string
  readonly latest: number
  hasVersion(version: number): Promise<boolean>
}

/** One kind of things whose copies know where they come from. */
export interface CopiedKind extends Pick<SharedKind<Thing>, 'path' | 'idSchema' | 'scopes' | 'find'> {
  originsIn(read: Repositories): OriginStore
  /** @throws {ApiError} not-found - the account may not read it */
  findOriginal(read: Repositories, asker: Asker, id: string): Promise<Original>
}

export const COPIED_CONTEXTS: CopiedKind = {
  ...SHARED_CONTEXTS,
  originsIn: ({ contextOrigins }) => contextOrigins,
  async findOriginal(read, asker, id) {
    const { context, versions, present } = await findReadable(read, asker, id)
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
  async findOriginal(read, asker, id) {
    const { cluster, latest, versions } = await findReadableCluster(read, asker, id)
    const { name, ownerId } = cluster
    const owner = ownerId === asker.accountId ? undefined : (await read.accounts.loginsOf([ownerId])).get(ownerId)
    return {
      id,
      name: referenceOf({ owner, name }),
      latest,
      hasVersion: async (version) => versions?.includes(version) ?? version <= cluster.version,
    }
  },
}
