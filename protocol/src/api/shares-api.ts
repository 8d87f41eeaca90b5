import { type NewShare, type Share, ShareList } from '../wire/sharing.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Whose things a list has. @default own ones */
export interface WhoseOptions {
  /** Those of this person that the account may read. */
  readonly owner?: string
  /** All that others share with the account. */
  readonly isShared?: true
}

/** The same in a query. */
export function whoseQuery<Options extends WhoseOptions>({ isShared, ...rest }: Options) {
  return { ...rest, isShared: isShared && 'true' }
}

/** With whom things of one kind are shared. */
export interface SharesApi {
  /** The oldest first; for the owner alone. */
  list(thingId: string, options?: CallOptions): Promise<readonly Share[]>
  /** Shares it, or changes what somebody may do with it. @throws {ApiError} unknown-person */
  set(thingId: string, share: NewShare, options?: CallOptions): Promise<void>
  /** @param name - with whom it is shared; one's own name gives it back */
  end(thingId: string, name: string, options?: CallOptions): Promise<void>
  /** Becomes its owner, as the present one has offered. */
  takeOver(thingId: string, options?: CallOptions): Promise<void>
}

/** `SharesApi` over a requester. @param path - of the kind of things */
export function createSharesApi({ send, run }: Requester, path: string): SharesApi {
  const pathOf = (thingId: string, rest: string) => `${path}/${encodeURIComponent(thingId)}/${rest}`
  return {
    async list(thingId, options) {
      const request = { ...options, method: 'GET' as const, path: pathOf(thingId, 'shares'), answer: ShareList }
      return (await send(request)).value.items
    },
    set: (thingId, body, options) => run({ ...options, method: 'PUT', path: pathOf(thingId, 'shares'), body }),
    end: (thingId, name, options) =>
      run({ ...options, method: 'DELETE', path: pathOf(thingId, 'shares'), query: { with: name } }),
    takeOver: (thingId, options) => run({ ...options, method: 'POST', path: pathOf(thingId, 'owner') }),
  }
}
