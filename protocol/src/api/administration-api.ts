import { Group } from '../wire/accounts/groups.ts'
import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import { ModeratedEntry, type Moderation } from '../wire/contexts/market.ts'
import {
  AdministeredAccount,
  AdministeredCloud,
  AdministeredMachine,
  type AdministeredProvider,
  AdministeredProviderList,
  type AuditLogQuery,
  SystemStatus,
} from '../wire/coordinator/administration.ts'
import { ApiError } from './api-error.ts'
import type { PageOptions } from './paging.ts'
import { type CallOptions, chunksOf, type Requester } from './requester.ts'

/** Operator functions across all accounts. For other users, every call throws {ApiError} not-operator. */
export interface AdministrationApi {
  status(options?: CallOptions): Promise<SystemStatus>
  clouds(options?: PageOptions): Promise<Page<AdministeredCloud>>
  /** Streams the audit log as UTF-8. @throws {ApiError} unreachable, also if the download is cut off */
  auditLog(query: AuditLogQuery, options?: CallOptions): AsyncIterable<Uint8Array>
  /** @param options - `login` filters by a substring of the sign-in name */
  accounts(options?: PageOptions & { readonly login?: string }): Promise<Page<AdministeredAccount>>
  /** @param options - `hasFailed` selects the machines whose last apply failed */
  machines(options?: PageOptions & { readonly hasFailed?: boolean }): Promise<Page<AdministeredMachine>>
  groups(options?: PageOptions): Promise<Page<Group>>
  /** Lists the identity providers and checks each one, which may take a few seconds. */
  providers(options?: CallOptions): Promise<readonly AdministeredProvider[]>
  /** Lists the market entries that were reported or hidden. */
  market(options?: PageOptions): Promise<Page<ModeratedEntry>>
  /** Moderates a market entry. @throws {ApiError} not-found */
  moderate(contextId: string, decision: Moderation, options?: CallOptions): Promise<void>
  /** Makes a user an operator. @throws {ApiError} not-found */
  appoint(login: string, options?: CallOptions): Promise<void>
  /** Removes a user's operator role. @throws {ApiError} not-found, last-operator */
  dismiss(login: string, options?: CallOptions): Promise<void>
  /** Locks a user out, without touching what they own. @throws {ApiError} not-found, last-operator */
  suspend(login: string, options?: CallOptions): Promise<void>
  /** Ends a suspension. @throws {ApiError} not-found */
  resume(login: string, options?: CallOptions): Promise<void>
  /**
   * Deletes an account and everything it owns.
   * @throws {ApiError} not-found, confirmation-needed, last-operator, cluster-deployed, cloud-in-use
   */
  deleteAccount(login: string, options?: CallOptions): Promise<void>
}

const PATH = `${API_BASE}/administration`
/** Where a browser downloads the audit log. */
export const AUDIT_LOG_PATH = `${PATH}/audit-log`
const CloudPage = pageOf(AdministeredCloud)
const AccountPage = pageOf(AdministeredAccount)
const MachinePage = pageOf(AdministeredMachine)
const GroupPage = pageOf(Group)
const ModeratedPage = pageOf(ModeratedEntry)

/** `AdministrationApi` over a requester. */
export function createAdministrationApi({ send, run, open }: Requester): AdministrationApi {
  const operatorPath = (login: string) => `${PATH}/operators/${encodeURIComponent(login)}`
  const accountPath = (login: string) => `${PATH}/accounts/${encodeURIComponent(login)}`
  return {
    async status(options) {
      return (await send({ ...options, method: 'GET', path: `${PATH}/status`, response: SystemStatus })).value
    },
    async clouds({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: `${PATH}/clouds`, query, response: CloudPage })).value
    },
    async *auditLog(query, { signal } = {}) {
      const { body } = await open({ signal, method: 'GET', path: AUDIT_LOG_PATH, query }, { accept: '*/*' })
      try {
        if (body !== null) yield* chunksOf(body)
      } catch (cause) {
        signal?.throwIfAborted()
        throw new ApiError('unreachable', 'The download of the audit log was interrupted', {
          cause,
          hint: 'Try again.',
        })
      }
    },
    async accounts({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: `${PATH}/accounts`, query, response: AccountPage })).value
    },
    async machines({ signal, hasFailed = false, ...page } = {}) {
      const query = { ...page, hasFailed: String(hasFailed) }
      return (await send({ signal, method: 'GET', path: `${PATH}/machines`, query, response: MachinePage })).value
    },
    async groups({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: `${PATH}/groups`, query, response: GroupPage })).value
    },
    async providers(options) {
      const path = `${PATH}/providers`
      return (await send({ ...options, method: 'GET', path, response: AdministeredProviderList })).value.items
    },
    async market({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: `${PATH}/market`, query, response: ModeratedPage })).value
    },
    moderate: (contextId, body, options) =>
      run({ ...options, method: 'PUT', path: `${PATH}/market/${encodeURIComponent(contextId)}`, body }),
    appoint: (login, options) => run({ ...options, method: 'PUT', path: operatorPath(login) }),
    dismiss: (login, options) => run({ ...options, method: 'DELETE', path: operatorPath(login) }),
    suspend: (login, options) => run({ ...options, method: 'PUT', path: `${accountPath(login)}/suspension` }),
    resume: (login, options) => run({ ...options, method: 'DELETE', path: `${accountPath(login)}/suspension` }),
    deleteAccount: (login, options) => run({ ...options, method: 'DELETE', path: accountPath(login) }),
  }
}
