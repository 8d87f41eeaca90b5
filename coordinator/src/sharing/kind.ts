import type { Scope } from '@muster/protocol/wire/accounts.ts'
import type { Right } from '@muster/protocol/wire/sharing.ts'
import type { TString } from 'typebox'
import type { Access } from '../access.ts'
import type { Parts } from '../parts.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'

/** What can be shared. */
export interface Thing {
  readonly id: string
  readonly ownerId: string
  readonly name: string
}

/** One kind of things that can be shared, such as contexts. */
export interface SharedKind<T extends Thing = Thing> {
  /** First part of its routes. */
  readonly path: string
  readonly idSchema: TString
  readonly scopes: { readonly read: Scope; readonly write: Scope }
  /** Why nobody can be given a right now, with a next step; undefined when it is possible. @default all rights always are */
  refuse?(right: Right, thing: T, read: Repositories): Promise<string | undefined>
  find(read: Repositories, access: Access, id: string): Promise<T | undefined>
  /** What else has to change when the owner shares a thing, or shares it anew. @param audience - as shares have it */
  afterShare?(tx: Transaction, thing: T, audience: string): Promise<void>
  /**
   * Gives a thing to another account, by whose quota it counts from now on. Left out where things stay with their owner.
   *
   * @throws {ApiError}
   */
  giveTo?(parts: Parts, tx: Transaction, thing: T, ownerId: string): Promise<void>
}
