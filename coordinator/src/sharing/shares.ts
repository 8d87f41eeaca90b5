import type { NewShare, Share } from '@muster/protocol/wire/sharing.ts'
import type { Wanted } from '../access.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import type { Parts } from '../parts.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { wireTime } from '../wire-time.ts'
import { type FoundAudience, nameAudiences } from './audience.ts'
import { explainGroupShare } from './group-share.ts'
import type { SharedKind, Thing } from './kind.ts'
import { lookForAudience } from './look-for-audience.ts'
import { requireRight } from './require-right.ts'
import { tellOfShare, tellOfThing } from './tell.ts'

/** With whom things of one kind are shared, and who takes them over. */
export interface Shares {
  /** @throws {ApiError} not-found, right-missing */
  list(by: AccountPrincipal, id: string): Promise<readonly Share[]>
  /** @throws {ApiError} not-found, right-missing, unknown-person, invalid-request, too-many, slow-down */
  set(by: AccountPrincipal, id: string, wish: NewShare): Promise<void>
  /** By its owner, or by the one with whom it is shared. @throws {ApiError} not-found, right-missing */
  end(by: AccountPrincipal, id: string, name: string): Promise<void>
  /** Makes the caller its owner, to whom it was offered. @throws {ApiError} and whatever `giveTo` throws */
  takeOver(by: AccountPrincipal, id: string): Promise<void>
}

/** Creates the sharing of one kind of things. */
export function createShares<T extends Thing>(parts: Parts, kind: SharedKind<T>): Shares {
  const { store, clock, limits } = parts
  const findAs = (read: Repositories, by: AccountPrincipal, id: string, wanted: Wanted) =>
    requireRight(read, by, wanted, (access) => kind.find(read, access, id))

  async function save(
    tx: Transaction,
    by: AccountPrincipal,
    thing: T,
    { with: name, right, audience }: NewShare & { readonly audience: FoundAudience },
  ) {
    if (audience.id === thing.ownerId) throw new ApiError('invalid-request', 'It is yours already.')
    if (audience.isGroup && right === 'own') {
      throw new ApiError('invalid-request', 'A group cannot own anything. Offer it to one of its members.')
    }
    const reason = await kind.refuse?.(right, thing, tx)
    if (reason !== undefined) throw new ApiError('invalid-request', reason)
    const shares = await tx.shares.of(thing.id)
    const isNew = !shares.some((share) => share.audience === audience.id)
    if (isNew && shares.length >= limits.sharesPerThing) throw new ApiError('too-many')
    await tx.shares.set(thing.id, { audience: audience.id, right, sharedAt: clock.now() })
    await kind.afterShare?.(tx, thing, audience.id)
    const change = { at: clock.now(), actor: by.accountId, audience: audience.id, with: name, right }
    await tellOfShare(tx, thing, change)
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

    async set(by, id, wish) {
      const isKnown = await store.write(async (tx) => {
        const thing = await findAs(tx, by, id, 'manage')
        const audience = await lookForAudience(parts, tx, by, wish.with)
        if (audience !== undefined) await save(tx, by, thing, { ...wish, audience })
        return audience !== undefined
      })
      if (!isKnown) throw new ApiError('unknown-person')
    },

    async end(by, id, name) {
      await store.write(async (tx) => {
        const isOwnShare = name === by.login
        const thing = await findAs(tx, by, id, isOwnShare ? 'read' : 'manage')
        const audiences = (await tx.shares.of(id)).map(({ audience }) => audience)
        const names = await nameAudiences(tx, audiences)
        const audience = audiences.find((one) => names.get(one) === name)
        if (audience === undefined) {
          throw thing.ownerId === by.accountId ? notFound() : await explainGroupShare(tx, by, id)
        }
        await tx.shares.end(id, audience)
        await tellOfShare(tx, thing, { at: clock.now(), actor: by.accountId, audience, with: name, right: null })
      })
    },

    async takeOver(by, id) {
      await store.write(async (tx) => {
        const thing = await findAs(tx, by, id, 'own')
        if (thing.ownerId === by.accountId) return
        const logins = await tx.accounts.loginsOf([thing.ownerId])
        const data = { name: thing.name, from: logins.get(thing.ownerId), to: by.login }
        // Before anything changes: the former owner is told, and sees it no longer.
        await tellOfThing(tx, thing, { at: clock.now(), type: 'owner-changed', actor: by.accountId, data })
        // By an offer of the former owner, somebody else could take it from the new one.
        const offers = (await tx.shares.of(id)).filter(({ right }) => right === 'own')
        for (const offer of offers) await tx.shares.set(id, { ...offer, right: 'edit' })
        await kind.giveTo?.(parts, tx, thing, by.accountId)
        await tx.shares.end(id, by.accountId)
      })
      // It may be a cluster, whose mesh changes with it.
      await parts.meshes?.refresh()
    },
  }
}
