import type { SharesApi } from '@muster/protocol/api/client.ts'
import type { Right } from '@muster/protocol/wire/accounts/sharing.ts'
import type { QuerySubject } from '../api/affected-queries.ts'

/** Sharing configuration for one resource type: its API, its permissions and the queries to invalidate. */
export interface SharedKind {
  readonly api: SharesApi
  readonly subject: QuerySubject
  /** The available permissions, each with a description. */
  readonly rights: Readonly<Partial<Record<Right, string>>>
}

/** A resource that can be shared. */
export interface Shareable {
  readonly id: string
  readonly name: string
  /** Omitted if the current user is the owner. */
  readonly owner?: string
  readonly right?: Right
  /** The group that grants this permission. */
  readonly through?: string
}
