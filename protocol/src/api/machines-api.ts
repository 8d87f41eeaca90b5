import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import { type AccessChange, type NewMachineOwner, StoredAccess } from '../wire/machines/machine-access.ts'
import { Machine, type MachineChange, PinRequest } from '../wire/machines/machines.ts'
import { ExchangeResponse, type MachineExchange } from '../wire/machines/orders.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester, Tagged } from './requester.ts'
import { createSharesApi, type OwnerFilter, ownerQuery, type SharesApi } from './shares-api.ts'

/** Paired machines, and a machine's own exchange with the coordinator. */
export interface MachinesApi {
  list(options?: PageOptions & OwnerFilter): Promise<Page<Machine>>
  get(machineId: string, options?: CallOptions): Promise<Tagged<Machine>>
  change(machineId: string, change: MachineChange, etag: string, options?: CallOptions): Promise<Tagged<Machine>>
  /** Removes the machine and revokes its token. */
  forget(machineId: string, options?: CallOptions): Promise<void>
  /** The same for the machine whose token this client has. */
  forgetSelf(options?: CallOptions): Promise<void>
  /** Stores the machine's signed keys for the account's other clients. */
  setKeys(machineId: string, statement: string, options?: CallOptions): Promise<void>
  /** Fetches the machine's access list. Owner only. */
  access(machineId: string, options?: CallOptions): Promise<StoredAccess>
  /** Stores a new guest list for the machine. @throws {ApiError} keyring-changed, wrong-statement */
  setAccess(machineId: string, change: AccessChange, options?: CallOptions): Promise<void>
  /**
   * Requests the owner's permission to apply contexts to the machine.
   *
   * @throws {ApiError} right-missing, too-many, slow-down
   */
  requestAccess(machineId: string, options?: CallOptions): Promise<void>
  /** Declines an access request. Owner only. @throws {ApiError} not-found - no such request is pending */
  declineAccess(machineId: string, accountId: string, options?: CallOptions): Promise<void>
  /** Accepts an ownership transfer. @throws {ApiError} wrong-statement, too-many */
  takeOver(machineId: string, acceptance: NewMachineOwner, options?: CallOptions): Promise<void>
  /** Requests a PIN on the machine's console. @throws {ApiError} agent-outdated, slow-down */
  requestPin(machineId: string, options?: CallOptions): Promise<PinRequest>
  /**
   * The machine's long poll: reports its status and waits for orders.
   *
   * @throws {ApiError} not-signed-in - its owner has removed it
   */
  exchange(exchange: MachineExchange, options?: CallOptions): Promise<ExchangeResponse>
  readonly shares: SharesApi
}

const PATH = `${API_BASE}/machines`
const MachinePage = pageOf(Machine)

/** `MachinesApi` over a requester. */
export function createMachinesApi(requester: Requester): MachinesApi {
  const { send, run } = requester
  const pathOf = (machineId: string) => `${PATH}/${encodeURIComponent(machineId)}`
  return {
    shares: createSharesApi(requester, PATH),
    async list({ signal, ...options } = {}) {
      const query = ownerQuery(options)
      return (await send({ signal, method: 'GET', path: PATH, query, response: MachinePage })).value
    },
    get: (machineId, options) => send({ ...options, method: 'GET', path: pathOf(machineId), response: Machine }),
    change: (machineId, body, ifMatch, options) =>
      send({ ...options, method: 'PATCH', path: pathOf(machineId), body, ifMatch, response: Machine }),
    async forget(machineId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(machineId) })
    },
    async forgetSelf(options) {
      await run({ ...options, method: 'DELETE', path: `${PATH}/self` })
    },
    async setKeys(machineId, statement, options) {
      await run({ ...options, method: 'PUT', path: `${pathOf(machineId)}/keys`, body: { statement } })
    },
    async access(machineId, options) {
      const path = `${pathOf(machineId)}/access`
      return (await send({ ...options, method: 'GET', path, response: StoredAccess })).value
    },
    async setAccess(machineId, body, options) {
      await run({ ...options, method: 'PUT', path: `${pathOf(machineId)}/access`, body })
    },
    async requestAccess(machineId, options) {
      await run({ ...options, method: 'PUT', path: `${pathOf(machineId)}/access-request` })
    },
    async declineAccess(machineId, accountId, options) {
      const path = `${pathOf(machineId)}/access-requests/${encodeURIComponent(accountId)}`
      await run({ ...options, method: 'DELETE', path })
    },
    async takeOver(machineId, body, options) {
      await run({ ...options, method: 'POST', path: `${pathOf(machineId)}/owner`, body })
    },
    async requestPin(machineId, options) {
      const path = `${pathOf(machineId)}/pin-request`
      return (await send({ ...options, method: 'PUT', path, response: PinRequest })).value
    },
    async exchange(body, options) {
      const path = `${PATH}/self/exchange`
      const extraMs = body.waitMs
      return (await send({ ...options, method: 'POST', path, body, extraMs, response: ExchangeResponse })).value
    },
  }
}
