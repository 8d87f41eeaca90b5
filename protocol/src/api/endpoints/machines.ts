import { Type } from 'typebox'
import { MachineKeysChange } from '../../wire/accounts/keyring.ts'
import { PageQuery, pageOf } from '../../wire/common.ts'
import { Machine, MachineChange, MachineId, PinRequest } from '../../wire/machines/machines.ts'
import { ExchangeResponse, MachineExchange } from '../../wire/machines/orders.ts'
import type { Endpoints } from '../endpoint.ts'

const ById = Type.Object({ id: MachineId })

/** Paired machines, and a machine's own exchange with the coordinator. */
export const MACHINE_ENDPOINTS = {
  list: {
    id: 'listMachines',
    route: 'GET /machines',
    summary: 'List machines',
    auth: 'account',
    scopes: ['machines:read'],
    query: PageQuery,
    response: pageOf(Machine),
  },
  get: {
    id: 'getMachine',
    route: 'GET /machines/:id',
    summary: 'Get a machine',
    auth: 'account',
    scopes: ['machines:read'],
    params: ById,
    response: Machine,
    returns: 'tagged',
  },
  change: {
    id: 'renameMachine',
    route: 'PATCH /machines/:id',
    summary: 'Rename a machine',
    auth: 'account',
    scopes: ['machines:write'],
    params: ById,
    body: MachineChange,
    ifMatch: 'required',
    response: Machine,
    returns: 'tagged',
  },
  forget: {
    id: 'forgetMachine',
    route: 'DELETE /machines/:id',
    summary: 'Forget a machine and revoke its token',
    auth: 'account',
    scopes: ['machines:write'],
    params: ById,
    ifMatch: 'optional',
  },
  setKeys: {
    id: 'setMachineKeys',
    route: 'PUT /machines/:id/keys',
    summary: "Store a machine's keys for the owner's other clients",
    auth: 'account',
    scopes: ['machines:write'],
    params: ById,
    body: MachineKeysChange,
  },
  requestPin: {
    id: 'requestMachinePin',
    route: 'PUT /machines/:id/pin-request',
    summary: 'Request that a machine show a PIN on its console',
    auth: 'account',
    scopes: ['machines:write'],
    params: ById,
    response: PinRequest,
  },
  forgetSelf: {
    id: 'forgetOwnMachine',
    route: 'DELETE /machines/self',
    summary: 'Forget the calling machine and revoke its token',
    auth: 'machine',
  },
  exchange: {
    id: 'exchangeMachineStatus',
    route: 'POST /machines/self/exchange',
    summary: 'Report machine status and order responses, and long-poll for orders',
    auth: 'machine',
    body: MachineExchange,
    response: ExchangeResponse,
  },
} as const satisfies Endpoints
