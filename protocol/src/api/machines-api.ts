import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import { Machine, type MachineChange, PinRequest } from '../wire/machines/machines.ts'
import { ExchangeResponse, type MachineExchange } from '../wire/machines/orders.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester, Tagged } from './requester.ts'

/** Paired machines, and a machine's own exchange with the coordinator. */
export interface MachinesApi {
  list(options?: PageOptions): Promise<Page<Machine>>
  get(machineId: string, options?: CallOptions): Promise<Tagged<Machine>>
  change(machineId: string, change: MachineChange, etag: string, options?: CallOptions): Promise<Tagged<Machine>>
  /** Removes the machine and revokes its token. */
  forget(machineId: string, options?: CallOptions): Promise<void>
  /** The same for the machine whose token this client has. */
  forgetSelf(options?: CallOptions): Promise<void>
  /** Stores the machine's signed keys for the account's other clients. */
  setKeys(machineId: string, statement: string, options?: CallOptions): Promise<void>
  /** Requests a PIN on the machine's console. @throws {ApiError} agent-outdated, slow-down */
  requestPin(machineId: string, options?: CallOptions): Promise<PinRequest>
  /**
   * The machine's long poll: reports its status and waits for orders.
   *
   * @throws {ApiError} not-signed-in - its owner has removed it
   */
  exchange(exchange: MachineExchange, options?: CallOptions): Promise<ExchangeResponse>
}

const PATH = `${API_BASE}/machines`
const MachinePage = pageOf(Machine)

/** `MachinesApi` over a requester. */
export function createMachinesApi(requester: Requester): MachinesApi {
  const { send, run } = requester
  const pathOf = (machineId: string) => `${PATH}/${encodeURIComponent(machineId)}`
  return {
    async list({ signal, ...query } = {}) {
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
