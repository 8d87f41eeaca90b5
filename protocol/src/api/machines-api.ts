import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import { type AccessChange, type NewMachineOwner, StoredAccess } from '../wire/machine-access.ts'
import { Machine, type MachineChange, PinRequest } from '../wire/machines.ts'
import { ExchangeAnswer, type MachineExchange } from '../wire/orders.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester, Tagged } from './requester.ts'
import { createSharesApi, type SharesApi, type WhoseOptions, whoseQuery } from './shares-api.ts'

/** Paired machines, and the report of a machine itself. */
export interface MachinesApi {
  list(options?: PageOptions & WhoseOptions): Promise<Page<Machine>>
  get(machineId: string, options?: CallOptions): Promise<Tagged<Machine>>
  change(machineId: string, change: MachineChange, etag: string, options?: CallOptions): Promise<Tagged<Machine>>
  /** Forgets the machine; its token is dead. */
  forget(machineId: string, options?: CallOptions): Promise<void>
  /** Leaves the machine's keys, as this client has learned them, for the other clients of the account. */
  setKeys(machineId: string, statement: string, options?: CallOptions): Promise<void>
  /** Who may apply contexts to the machine; for its owner. */
  access(machineId: string, options?: CallOptions): Promise<StoredAccess>
  /** Tells the machine which keys of others it obeys. @throws {ApiError} keyring-changed, wrong-statement */
  setAccess(machineId: string, change: AccessChange, options?: CallOptions): Promise<void>
  /** Asks the owner to let this account apply contexts there. @throws {ApiError} right-missing, too-many, slow-down */
  requestAccess(machineId: string, options?: CallOptions): Promise<void>
  /** Says no to somebody who waits for that; for the owner. @throws {ApiError} not-found - she does not wait */
  declineAccess(machineId: string, accountId: string, options?: CallOptions): Promise<void>
  /** Becomes its owner, as the present one has offered and signed. @throws {ApiError} wrong-statement, too-many */
  takeOver(machineId: string, acceptance: NewMachineOwner, options?: CallOptions): Promise<void>
  /** Asks the machine to show a PIN on its console. @throws {ApiError} agent-outdated, slow-down */
  requestPin(machineId: string, options?: CallOptions): Promise<PinRequest>
  /** The machine itself: tells how it is, and waits for orders. @throws {ApiError} not-signed-in - its owner has forgotten it */
  exchange(exchange: MachineExchange, options?: CallOptions): Promise<ExchangeAnswer>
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
      const query = whoseQuery(options)
      return (await send({ signal, method: 'GET', path: PATH, query, answer: MachinePage })).value
    },
    get: (machineId, options) => send({ ...options, method: 'GET', path: pathOf(machineId), answer: Machine }),
    change: (machineId, body, ifMatch, options) =>
      send({ ...options, method: 'PATCH', path: pathOf(machineId), body, ifMatch, answer: Machine }),
    async forget(machineId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(machineId) })
    },
    async setKeys(machineId, statement, options) {
      await run({ ...options, method: 'PUT', path: `${pathOf(machineId)}/keys`, body: { statement } })
    },
    async access(machineId, options) {
      const path = `${pathOf(machineId)}/access`
      return (await send({ ...options, method: 'GET', path, answer: StoredAccess })).value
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
      return (await send({ ...options, method: 'PUT', path, answer: PinRequest })).value
    },
    async exchange(body, options) {
      const path = `${PATH}/self/exchange`
      const extraMs = body.waitMs
      return (await send({ ...options, method: 'POST', path, body, extraMs, answer: ExchangeAnswer })).value
    },
  }
}
