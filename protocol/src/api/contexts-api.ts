import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import {
  Context,
  type ContextChange,
  ContextVersion,
  ContextVersionInfo,
  type NewContext,
  type NewContextVersion,
} from '../wire/contexts/contexts.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester, Tagged } from './requester.ts'
import { createSharesApi, type OwnerFilter, ownerQuery, type SharesApi } from './shares-api.ts'

/** Filters for listing contexts. `name` must match exactly; `query` searches names and descriptions. */
export interface ContextListOptions extends PageOptions, OwnerFilter {
  readonly name?: string
  readonly query?: string
}

/** Contexts and their versions. Changes require the ETag from a previous read. */
export interface ContextsApi {
  list(options?: ContextListOptions): Promise<Page<Context>>
  get(contextId: string, options?: CallOptions): Promise<Tagged<Context>>
  /** Creates a context with version 1. @throws {ApiError} name-taken */
  create(context: NewContext, options?: CallOptions): Promise<Tagged<Context>>
  change(contextId: string, change: ContextChange, etag: string, options?: CallOptions): Promise<Tagged<Context>>
  /** @throws {ApiError} context-in-use - machines are using it */
  remove(contextId: string, etag: string, options?: CallOptions): Promise<void>
  listVersions(contextId: string, options?: PageOptions): Promise<Page<ContextVersionInfo>>
  version(contextId: string, version: number, options?: CallOptions): Promise<ContextVersion>
  /**
   * Saves a new version, which is the `latest` in the response.
   *
   * @throws {ApiError} precondition-failed - it was changed concurrently
   */
  saveVersion(
    contextId: string,
    version: NewContextVersion,
    etag: string,
    options?: CallOptions,
  ): Promise<Tagged<Context>>
  readonly shares: SharesApi
}

const PATH = `${API_BASE}/contexts`
const ContextPage = pageOf(Context)
const VersionPage = pageOf(ContextVersionInfo)

/** `ContextsApi` over a requester. */
export function createContextsApi(requester: Requester): ContextsApi {
  const { send, run } = requester
  const pathOf = (contextId: string, rest = '') => `${PATH}/${encodeURIComponent(contextId)}${rest}`
  return {
    shares: createSharesApi(requester, PATH),
    async list({ signal, ...options } = {}) {
      const query = ownerQuery(options)
      return (await send({ signal, method: 'GET', path: PATH, query, response: ContextPage })).value
    },
    get: (contextId, options) => send({ ...options, method: 'GET', path: pathOf(contextId), response: Context }),
    create: (body, options) =>
      send({ ...options, method: 'POST', path: PATH, body, response: Context, isIdempotent: true }),
    change: (contextId, body, ifMatch, options) =>
      send({ ...options, method: 'PATCH', path: pathOf(contextId), body, ifMatch, response: Context }),
    async remove(contextId, ifMatch, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(contextId), ifMatch })
    },
    async listVersions(contextId, { signal, ...query } = {}) {
      const path = pathOf(contextId, '/versions')
      return (await send({ signal, method: 'GET', path, query, response: VersionPage })).value
    },
    async version(contextId, version, options) {
      const path = pathOf(contextId, `/versions/${version}`)
      return (await send({ ...options, method: 'GET', path, response: ContextVersion })).value
    },
    saveVersion: (contextId, body, ifMatch, options) =>
      send({
        ...options,
        method: 'POST',
        path: pathOf(contextId, '/versions'),
        body,
        ifMatch,
        response: Context,
        isIdempotent: true,
      }),
  }
}
