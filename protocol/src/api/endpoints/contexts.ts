import { Type } from 'typebox'
import { OwnerQuery } from '../../wire/accounts/sharing.ts'
import { NO_NUL, PageQuery, pageOf } from '../../wire/common.ts'
import {
  Context,
  ContextChange,
  ContextId,
  ContextVersion,
  ContextVersionInfo,
  NewContext,
  NewContextVersion,
  VersionNumber,
} from '../../wire/contexts/contexts.ts'
import type { Endpoints } from '../endpoint.ts'

const ListQuery = Type.Object({
  ...PageQuery.properties,
  name: Type.Optional(Type.String({ maxLength: 100, pattern: NO_NUL, description: 'Exact name' })),
  query: Type.Optional(
    Type.String({ maxLength: 200, pattern: NO_NUL, description: 'Substring of the name or description' }),
  ),
  ...OwnerQuery.properties,
})
const ById = Type.Object({ id: ContextId })
const ByVersion = Type.Object({ id: ContextId, version: VersionNumber })

/** Contexts and their versions. */
export const CONTEXT_ENDPOINTS = {
  list: {
    id: 'listContexts',
    route: 'GET /contexts',
    summary: 'List contexts',
    auth: 'account',
    scopes: ['contexts:read'],
    query: ListQuery,
    response: pageOf(Context),
  },
  get: {
    id: 'getContext',
    route: 'GET /contexts/:id',
    summary: 'Get a context',
    auth: 'account',
    scopes: ['contexts:read'],
    params: ById,
    response: Context,
    returns: 'tagged',
  },
  listVersions: {
    id: 'listContextVersions',
    route: 'GET /contexts/:id/versions',
    summary: 'List the versions of a context',
    auth: 'account',
    scopes: ['contexts:read'],
    params: ById,
    query: PageQuery,
    response: pageOf(ContextVersionInfo),
  },
  version: {
    id: 'getContextVersion',
    route: 'GET /contexts/:id/versions/:version',
    summary: 'Get a version with its body',
    auth: 'account',
    scopes: ['contexts:read'],
    params: ByVersion,
    response: ContextVersion,
  },
  create: {
    id: 'createContext',
    route: 'POST /contexts',
    summary: 'Create a context with its first version',
    auth: 'account',
    scopes: ['contexts:write'],
    body: NewContext,
    isIdempotent: true,
    status: 201,
    response: Context,
    returns: 'tagged',
  },
  saveVersion: {
    id: 'createContextVersion',
    route: 'POST /contexts/:id/versions',
    summary: 'Save a new version',
    auth: 'account',
    scopes: ['contexts:write'],
    params: ById,
    body: NewContextVersion,
    ifMatch: 'required',
    isIdempotent: true,
    status: 201,
    response: Context,
    returns: 'tagged',
  },
  change: {
    id: 'updateContext',
    route: 'PATCH /contexts/:id',
    summary: 'Update the name or description',
    auth: 'account',
    scopes: ['contexts:write'],
    params: ById,
    body: ContextChange,
    ifMatch: 'required',
    response: Context,
    returns: 'tagged',
  },
  remove: {
    id: 'deleteContext',
    route: 'DELETE /contexts/:id',
    summary: 'Delete a context that no machine uses',
    auth: 'account',
    scopes: ['contexts:write'],
    params: ById,
    ifMatch: 'required',
  },
} as const satisfies Endpoints
