import type { Scope } from '@muster/protocol/wire/accounts/accounts.ts'
import type { Right } from '@muster/protocol/wire/accounts/sharing.ts'
import type { TString } from 'typebox'
import type { Access } from '../access.ts'
import type { Parts } from '../parts.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'

/** A resource that can be shared. */
export interface Resource {
  readonly id: string
  readonly ownerId: string
  readonly name: string
}

/** A kind of resource that can be shared, such as contexts. */
export interface SharedKind<T extends Resource = Resource> {
  /** The path prefix of its routes. */
  readonly path: string
  readonly idSchema: TString
  readonly scopes: { readonly read: Scope; readonly write: Scope }
  /**
   * Returns why a right cannot be granted now, with a next step; undefined if it can. @default every right can be
   * granted
   */
  refuse?(right: Right, resource: T, read: Repositories): Promise<string | undefined>
  find(read: Repositories, access: Access, id: string): Promise<T | undefined>
  /** Runs after the owner creates or updates a share. @param audience - the account or group id */
  afterShare?(tx: Transaction, resource: T, audience: string): Promise<void>
  /**
   * Transfers a resource to another account and that account's quota. Absent if this kind has no generic transfer.
   *
   * @throws {ApiError}
   */
  transferTo?(parts: Parts, tx: Transaction, resource: T, ownerId: string): Promise<void>
}
