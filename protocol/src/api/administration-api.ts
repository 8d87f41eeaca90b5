import {
  AdministeredAccount,
  AdministeredMachine,
  type AdministeredProvider,
  AdministeredProviderList,
} from '../wire/administration.ts'
import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import { Group } from '../wire/groups.ts'
import { ModeratedEntry, type Moderation } from '../wire/market.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester } from './requester.ts'

/** What operators see and do across all accounts. Each throws {ApiError} not-operator for others. */
export interface AdministrationApi {
  /** @param options - `login` is a part of the sign-in name */
  accounts(options?: PageOptions & { readonly login?: string }): Promise<Page<AdministeredAccount>>
  /** @param options - with `hasFailed` only those whose last apply has */
  machines(options?: PageOptions & { readonly hasFailed?: boolean }): Promise<Page<AdministeredMachine>>
  groups(options?: PageOptions): Promise<Page<Group>>
  /** Asks each one whether it works, which may take some seconds. */
  providers(options?: CallOptions): Promise<readonly AdministeredProvider[]>
  /** Entries of the market that were reported or hidden. */
  market(options?: PageOptions): Promise<Page<ModeratedEntry>>
  /** Decides about an entry of the market. @throws {ApiError} not-found */
  moderate(contextId: string, decision: Moderation, options?: CallOptions): Promise<void>
  /** Makes somebody an operator. @throws {ApiError} not-found */
  appoint(login: string, options?: CallOptions): Promise<void>
  /** Ends that. @throws {ApiError} not-found, last-operator */
  dismiss(login: string, options?: CallOptions): Promise<void>
}

const PATH = `${API_BASE}/administration`
const AccountPage = pageOf(AdministeredAccount)
const MachinePage = pageOf(AdministeredMachine)
const GroupPage = pageOf(Group)
const ModeratedPage = pageOf(ModeratedEntry)

/** `AdministrationApi` over a requester. */
export function createAdministrationApi({ send, run }: Requester): AdministrationApi {
  const operatorPath = (login: string) => `${PATH}/operators/${encodeURIComponent(login)}`
  return {
    async accounts({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: `${PATH}/accounts`, query, answer: AccountPage })).value
    },
    async machines({ signal, hasFailed = false, ...page } = {}) {
      const query = { ...page, hasFailed: String(hasFailed) }
      return (await send({ signal, method: 'GET', path: `${PATH}/machines`, query, answer: MachinePage })).value
    },
    async groups({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: `${PATH}/groups`, query, answer: GroupPage })).value
    },
    async providers(options) {
      const path = `${PATH}/providers`
      return (await send({ ...options, method: 'GET', path, answer: AdministeredProviderList })).value.items
    },
    async market({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: `${PATH}/market`, query, answer: ModeratedPage })).value
    },
    moderate: (contextId, body, options) =>
      run({ ...options, method: 'PUT', path: `${PATH}/market/${encodeURIComponent(contextId)}`, body }),
    appoint: (login, options) => run({ ...options, method: 'PUT', path: operatorPath(login) }),
    dismiss: (login, options) => run({ ...options, method: 'DELETE', path: operatorPath(login) }),
  }
}
