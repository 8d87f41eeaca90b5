import type { Context, ContextVersionInfo } from '@muster/protocol/wire/contexts.ts'
import { type Asker, accessOf } from '../access.ts'
import { notFound } from '../http/api-error.ts'
import { presentSharing } from '../sharing/present.ts'
import type { StoredContext, StoredVersion } from '../store/contexts.ts'
import type { VersionUse } from '../store/machines.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

/** Contexts as an account sees them, with its own machines that have them; without those that it has lost in this moment. */
export async function presentContexts(
  read: Repositories,
  asker: Asker,
  contexts: readonly StoredContext[],
): Promise<Context[]> {
  const uses = await read.machines.usesOf(
    accessOf(asker.accountId),
    contexts.map(({ id }) => id),
  )
  const sharing = await presentSharing(read, asker, contexts)
  return contexts.flatMap((context) => {
    const shared = sharing.get(context.id)
    return shared === undefined ? [] : [{ ...presentContext(context, uses), ...shared }]
  })
}

/** One context. @throws {ApiError} not-found */
export async function presentOne(read: Repositories, asker: Asker, context: StoredContext): Promise<Context> {
  const [presented] = await presentContexts(read, asker, [context])
  if (presented === undefined) throw notFound()
  return presented
}

/** A context in the market, for somebody with whom it is not shared. */
export async function presentPublished(
  read: Repositories,
  { accountId }: Asker,
  context: StoredContext,
  owner: string,
): Promise<Context> {
  const uses = await read.machines.usesOf(accessOf(accountId), [context.id])
  return { ...presentContext(context, uses), owner, right: 'use', isPublished: true }
}

/** A version of a context without its body. */
export function presentVersion(
  contextId: string,
  version: StoredVersion,
  uses: readonly VersionUse[],
): ContextVersionInfo {
  const use = uses.find((candidate) => candidate.contextId === contextId && candidate.version === version.version)
  return {
    version: version.version,
    format: version.format,
    note: version.note,
    digest: version.digest,
    sizeBytes: version.sizeBytes,
    createdAt: wireTime(version.createdAt),
    machineCount: use?.machineCount ?? 0,
  }
}

function presentContext(context: StoredContext, uses: readonly VersionUse[]): Context {
  return {
    id: context.id,
    name: context.name,
    description: context.description,
    latest: presentVersion(context.id, context.latest, uses),
    uses: uses
      // A machine that does not say which version it has counts for none.
      .filter(({ contextId, version }) => contextId === context.id && version > 0)
      .map(({ version, machineCount }) => ({ version, machineCount }))
      .sort((left, right) => right.version - left.version),
    createdAt: wireTime(context.createdAt),
    updatedAt: wireTime(context.updatedAt),
  }
}
