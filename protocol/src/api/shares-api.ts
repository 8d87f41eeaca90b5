import { type NewShare, type Share, ShareList } from '../wire/accounts/sharing.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Filters a list by owner. By default it has only the account's own resources. */
export interface OwnerFilter {
  /** List this user's resources that the account can read. */
  readonly owner?: string
  /** List everything that other users share with the account. */
  readonly isShared?: true
}

/** Converts the owner filter to query parameters. */
export function ownerQuery<Options extends OwnerFilter>({ isShared, ...rest }: Options) {
  return { ...rest, isShared: isShared && 'true' }
}

/** Sharing for one kind of resource. */
export interface SharesApi {
  /** Lists the shares, oldest first. Owner only. */
  list(resourceId: string, options?: CallOptions): Promise<readonly Share[]>
  /** Creates a share or changes its access level. @throws {ApiError} unknown-person */
  set(resourceId: string, share: NewShare, options?: CallOptions): Promise<void>
  /** Ends a share. @param name - the user or group; a recipient passes their own name to give up access */
  end(resourceId: string, name: string, options?: CallOptions): Promise<void>
}

/** `SharesApi` over a requester. @param path - the resource kind's collection path */
export function createSharesApi({ send, run }: Requester, path: string): SharesApi {
  const pathOf = (resourceId: string, rest: string) => `${path}/${encodeURIComponent(resourceId)}/${rest}`
  return {
    async list(resourceId, options) {
      const request = { ...options, method: 'GET' as const, path: pathOf(resourceId, 'shares'), response: ShareList }
      return (await send(request)).value.items
    },
    set: (resourceId, body, options) => run({ ...options, method: 'PUT', path: pathOf(resourceId, 'shares'), body }),
    end: (resourceId, name, options) =>
      run({ ...options, method: 'DELETE', path: pathOf(resourceId, 'shares'), query: { with: name } }),
  }
}
