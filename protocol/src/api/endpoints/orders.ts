import { Type } from 'typebox'
import { KeyringChange, KeyringQuery, StoredKeyring } from '../../wire/accounts/keyring.ts'
import { IssuedOrder, NewOrder, OrderId, OrderQuery, OrderView } from '../../wire/machines/orders.ts'
import type { Endpoints } from '../endpoint.ts'

const ById = Type.Object({ id: OrderId })

/** Sealed orders for machines, and the keyring of clients that may send them. */
export const ORDER_ENDPOINTS = {
  send: {
    id: 'createOrder',
    route: 'POST /orders',
    summary: 'Send a sealed order to machines',
    auth: 'account',
    scopes: ['machines:write'],
    body: NewOrder,
    isIdempotent: true,
    status: 201,
    response: IssuedOrder,
  },
  withdraw: {
    id: 'cancelOrder',
    route: 'DELETE /orders/:id',
    summary: 'Cancel an order for machines that have not fetched it',
    auth: 'account',
    scopes: ['machines:write'],
    params: ById,
  },
  responses: {
    id: 'pollOrder',
    route: 'GET /orders/:id',
    summary: 'Long-poll for a machine’s sealed responses',
    auth: 'account',
    scopes: ['machines:read'],
    params: ById,
    query: OrderQuery,
    response: OrderView,
  },
  keyring: {
    id: 'getKeyring',
    route: 'GET /keyring',
    summary: 'Get the keyring: the clients that can sign orders',
    auth: 'account',
    scopes: ['machines:read', 'clusters:read'],
    query: KeyringQuery,
    response: StoredKeyring,
  },
  changeKeyring: {
    id: 'setKeyring',
    route: 'PUT /keyring',
    summary: 'Save the next version of the keyring',
    auth: 'account',
    scopes: ['machines:write', 'clusters:write'],
    body: KeyringChange,
  },
} as const satisfies Endpoints
