import { RIGHTS } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Context, ContextVersionInfo } from '@muster/protocol/wire/contexts/contexts.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { accessOf, type Caller } from '../access.ts'
import { notFound } from '../http/errors/api-error.ts'
import { presentSharing } from '../sharing/present.ts'
import type { StoredContext, StoredVersion } from '../store/contexts/contexts.ts'
import type { VersionUse } from '../store/machines/machines.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

/**
 * Converts contexts to an account's view, with counts of its own machines. Omits contexts to which it has just lost
 * access.
 */
export async function presentContexts(
  read: Repositories,
  caller: Caller,
  contexts: readonly StoredContext[],
): Promise<Context[]> {
  const uses = await read.machines.usesOf(
    accessOf(caller.accountId),
    contexts.map(({ id }) => id),
  )
  const sharing = await presentSharing(read, caller, contexts)
  const ownIds = contexts.filter(({ ownerId }) => ownerId === caller.accountId).map(({ id }) => id)
  const sharedUse = await read.shares.countMachines(caller.accountId, await read.shares.allowing(ownIds, RIGHTS))
  return contexts.flatMap((context) => {
    const shared = sharing.get(context.id)
    const others = withoutUndefined({ othersMachineCount: sharedUse.get(context.id) })
    return shared === undefined ? [] : [{ ...presentContext(context, uses), ...shared, ...others }]
  })
}

/** Converts one context to an account's view. @throws {ApiError} not-found */
export async function presentOne(read: Repositories, caller: Caller, context: StoredContext): Promise<Context> {
  const [presented] = await presentContexts(read, caller, [context])
  if (presented === undefined) throw notFound()
  return presented
}

/** Converts a market context for an account that it is not shared with. */
export async function presentPublished(
  read: Repositories,
  { accountId }: Caller,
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
      // Ignore machines that do not report a version.
      .filter(({ contextId, version }) => contextId === context.id && version > 0)
      .map(({ version, machineCount }) => ({ version, machineCount }))
      .sort((left, right) => right.version - left.version),
    createdAt: wireTime(context.createdAt),
    updatedAt: wireTime(context.updatedAt),
  }
}
