import type { SharesApi } from '@muster/protocol/api/shares-api.ts'
import type { Right } from '@muster/protocol/wire/sharing.ts'
import type { QuerySubject } from '../api/affected-queries.ts'

/** One kind of things that can be shared: how the pages ask about it, and what is asked again after a change. */
export interface SharedKind {
  readonly api: SharesApi
  readonly subject: QuerySubject
  /** What can be allowed, and what each right means. */
  readonly rights: Readonly<Partial<Record<Right, string>>>
  /** Chosen at first. @default use */
  readonly usualRight?: Right
  /** What comes of taking one over. */
  readonly offer?: string
  /** Taken over, it has another address. @default false */
  readonly isMovedByTakeOver?: boolean
}

/** Something that can be shared. */
export interface Shareable {
  readonly id: string
  readonly name: string
  /** Left out when it is one's own. */
  readonly owner?: string
  readonly right?: Right
  /** The group that gives this right. */
  readonly through?: string
}
