import type { SharedCollection } from '@muster/protocol/api/endpoints/sharing.ts'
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
  readonly collection: SharedCollection
  find(read: Repositories, access: Access, id: string): Promise<T | undefined>
}
