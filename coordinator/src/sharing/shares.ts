import type { NewShare, Share } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Permission } from '../access.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { wireTime } from '../wire-time.ts'
import { type FoundAudience, nameAudiences } from './audience.ts'
import { emitShareEvent } from './events.ts'
import { explainGroupShare } from './group-share.ts'
import type { Resource, SharedKind } from './kind.ts'
import { requireRight } from './require-right.ts'
import { resolveAudience } from './resolve-audience.ts'

/** Shares for one kind of resource. */
export interface Shares {
  /** @throws {ApiError} not-found, right-missing */
  list(by: AccountPrincipal, id: string): Promise<readonly Share[]>
  /** @throws {ApiError} not-found, right-missing, unknown-person, invalid-request, too-many, slow-down */
  set(by: AccountPrincipal, id: string, input: NewShare): Promise<void>
  /** Ends a share, on behalf of the owner or the recipient. @throws {ApiError} not-found, right-missing */
  end(by: AccountPrincipal, id: string, name: string): Promise<void>
}

/** Creates the sharing service for one kind of resource. */
export function createShares<T extends Resource>(parts: Parts, kind: SharedKind<T>): Shares {
  const { store, clock, limits } = parts
  const findAs = (read: Repositories, by: AccountPrincipal, id: string, permission: Permission) =>
    requireRight(read, by, permission, (access) => kind.find(read, access, id))

  async function save(
    tx: Transaction,
    by: AccountPrincipal,
    resource: T,
    { with: name, right, audience }: NewShare & { readonly audience: FoundAudience },
  ) {
    if (audience.id === resource.ownerId) throw new ApiError('invalid-request', 'You already own it.')
    const shares = await tx.shares.of(resource.id)
    const isNew = !shares.some((share) => share.audience === audience.id)
    if (isNew && shares.length >= limits.sharesPerResource) throw new ApiError('too-many')
    await tx.shares.set(resource.id, { audience: audience.id, right, sharedAt: clock.now() })
    const change = { at: clock.now(), actor: by.accountId, audience: audience.id, with: name, right }
    await emitShareEvent(tx, resource, change)
  }

  return {
    async list(by, id) {
      await findAs(store.read, by, id, 'manage')
      const shares = await store.read.shares.of(id)
      const names = await nameAudiences(
        store.read,
        shares.map(({ audience }) => audience),
      )
      return shares.flatMap(({ audience, right, sharedAt }) => {
        const name = names.get(audience)
        return name === undefined ? [] : [{ with: name, right, sharedAt: wireTime(sharedAt) }]
      })
    },

    async set(by, id, input) {
      const isKnown = await store.write(async (tx) => {
        const resource = await findAs(tx, by, id, 'manage')
        const audience = await resolveAudience(parts, tx, by, input.with)
        if (audience !== undefined) await save(tx, by, resource, { ...input, audience })
        return audience !== undefined
      })
      if (!isKnown) throw new ApiError('unknown-person')
    },

    async end(by, id, name) {
      await store.write(async (tx) => {
        const isOwnShare = name === by.login
        const resource = await findAs(tx, by, id, isOwnShare ? 'read' : 'manage')
        const audiences = (await tx.shares.of(id)).map(({ audience }) => audience)
        const names = await nameAudiences(tx, audiences)
        const audience = audiences.find((one) => names.get(one) === name)
        if (audience === undefined) {
          throw resource.ownerId === by.accountId ? notFound() : await explainGroupShare(tx, by, id)
        }
        await tx.shares.end(id, audience)
        await emitShareEvent(tx, resource, { at: clock.now(), actor: by.accountId, audience, with: name, right: null })
      })
    },
  }
}
