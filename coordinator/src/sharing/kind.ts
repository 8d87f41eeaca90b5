import type { Scope } from '@muster/protocol/wire/accounts/accounts.ts'
import type { TString } from 'typebox'
import type { Access } from '../access.ts'
import type { Repositories } from '../store/repositories.ts'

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
  find(read: Repositories, access: Access, id: string): Promise<T | undefined>
}
