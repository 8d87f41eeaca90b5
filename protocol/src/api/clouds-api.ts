import { type AccessChange, StoredCloudAccess } from '../wire/clusters/cloud-access.ts'
import {
  type AgentExchange,
  AgentExchangeResponse,
  Cloud,
  type CloudChange,
  EnrolledAgent,
  type Enrollment,
  EnrollmentToken,
  type NewCloud,
  StoredCatalog,
} from '../wire/clusters/cloud-agents.ts'
import type { SignedCloudOrder } from '../wire/clusters/cloud-machines.ts'
import { SealedConsole } from '../wire/clusters/consoles.ts'
import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Clouds of an account, and the agents that serve them. */
export interface CloudsApi {
  list(options?: PageOptions & { readonly name?: string }): Promise<Page<Cloud>>
  get(cloudId: string, options?: CallOptions): Promise<Cloud>
  /** @throws {ApiError} cloud-name-taken */
  create(cloud: NewCloud, options?: CallOptions): Promise<EnrollmentToken>
  /** Issues a new enrollment token and revokes the current agent. */
  renewToken(cloudId: string, options?: CallOptions): Promise<EnrollmentToken>
  change(cloudId: string, change: CloudChange, options?: CallOptions): Promise<Cloud>
  /** @throws {ApiError} cloud-in-use - a cluster still has machines there */
  remove(cloudId: string, options?: CallOptions): Promise<void>
  /** @throws {ApiError} no-catalog - the agent has not reported one yet */
  catalog(cloudId: string, options?: CatalogOptions): Promise<StoredCatalog>
  /**
   * Fetches the cloud's signed access list. Owner only.
   *
   * @param name - a user or group name to resolve as well
   * @throws {ApiError} unknown-person
   */
  access(cloudId: string, name?: string, options?: CallOptions): Promise<StoredCloudAccess>
  /** Stores a new access list for the cloud's agent. @throws {ApiError} keyring-changed, wrong-statement */
  setAccess(cloudId: string, change: AccessChange, options?: CallOptions): Promise<void>
  /** Relays a signed order to the cloud's agent, and returns its sealed response. Owner only. @throws {ApiError} agent-silent */
  order(cloudId: string, order: SignedCloudOrder, options?: CallOptions): Promise<SealedConsole>
  /** Like `order`, for the deletion of a volume, which guests may order too. @throws {ApiError} agent-silent */
  volumeOrder(cloudId: string, order: SignedCloudOrder, options?: CallOptions): Promise<SealedConsole>
  /** Gives up access to a shared cloud. @throws {ApiError} cloud-in-use - the account's clusters have machines there */
  giveBack(cloudId: string, options?: CallOptions): Promise<void>
  /**
   * Enrolls an agent, using an enrollment token.
   *
   * @throws {ApiError} not-signed-in - the token was used, replaced or has expired
   */
  enroll(keys: Enrollment, options?: CallOptions): Promise<EnrolledAgent>
  /** The agent's long poll, using the agent's token. */
  exchange(exchange: AgentExchange, options?: CallOptions): Promise<AgentExchangeResponse>
  /**
   * Responds to a console request, using the agent's token.
   *
   * @throws {ApiError} not-found - the client is no longer waiting
   */
  sendConsoleResponse(requestId: string, response: SealedConsole, options?: CallOptions): Promise<void>
}

const PATH = `${API_BASE}/clouds`
const CloudPage = pageOf(Cloud)

/** `CloudsApi` over a requester. */
export function createCloudsApi({ send, run }: Requester): CloudsApi {
  const pathOf = (cloudId: string, rest = '') => `${PATH}/${encodeURIComponent(cloudId)}${rest}`
  return {
    async list({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: PATH, query, response: CloudPage })).value
    },
    async get(cloudId, options) {
      return (await send({ ...options, method: 'GET', path: pathOf(cloudId), response: Cloud })).value
    },
    async create(body, options) {
      const call = {
        ...options,
        method: 'POST',
        path: PATH,
        body,
        response: EnrollmentToken,
        isIdempotent: true,
      } as const
      return (await send(call)).value
    },
    async renewToken(cloudId, options) {
      const path = pathOf(cloudId, '/token')
      return (await send({ ...options, method: 'POST', path, response: EnrollmentToken })).value
    },
    async change(cloudId, body, options) {
      return (await send({ ...options, method: 'PATCH', path: pathOf(cloudId), body, response: Cloud })).value
    },
    async remove(cloudId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(cloudId) })
    },
    async catalog(cloudId, { signal, ...query } = {}) {
      const path = pathOf(cloudId, '/catalog')
      return (await send({ signal, method: 'GET', path, query, response: StoredCatalog })).value
    },
    async access(cloudId, name, options) {
      const query = { with: name }
      const path = pathOf(cloudId, '/access')
      return (await send({ ...options, method: 'GET', path, query, response: StoredCloudAccess })).value
    },
    async setAccess(cloudId, body, options) {
      await run({ ...options, method: 'PUT', path: pathOf(cloudId, '/access'), body })
    },
    async order(cloudId, body, options) {
      const path = pathOf(cloudId, '/orders')
      return (await send({ ...options, method: 'POST', path, body, response: SealedConsole, extraMs: 10_000 })).value
    },
    async volumeOrder(cloudId, body, options) {
      const path = pathOf(cloudId, '/volume-orders')
      return (await send({ ...options, method: 'POST', path, body, response: SealedConsole, extraMs: 10_000 })).value
    },
    async giveBack(cloudId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(cloudId, '/share') })
    },
    async enroll(body, options) {
      return (await send({ ...options, method: 'POST', path: `${PATH}/enroll`, body, response: EnrolledAgent })).value
    },
    async exchange(body, options) {
      const path = `${PATH}/self/exchange`
      return (
        await send({ ...options, method: 'POST', path, body, response: AgentExchangeResponse, extraMs: body.waitMs })
      ).value
    },
    async sendConsoleResponse(requestId, body, options) {
      await run({
        ...options,
        method: 'POST',
        path: `${PATH}/self/console-requests/${encodeURIComponent(requestId)}`,
        body,
      })
    },
  }
}

/** Options for fetching a catalog. */
export interface CatalogOptions extends CallOptions {
  /** Id of a cluster that the account co-administers. It gives access to the catalogs of that cluster's clouds. */
  readonly cluster?: string
}
