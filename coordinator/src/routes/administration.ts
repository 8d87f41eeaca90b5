import { Login } from '@muster/protocol/wire/accounts.ts'
import {
  AdministeredAccount,
  AdministeredMachine,
  AdministeredProviderList,
} from '@muster/protocol/wire/administration.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { Group } from '@muster/protocol/wire/groups.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { appointOperator, type Change, dismissOperator } from '../administration/operators.ts'
import {
  presentAccounts,
  presentAnybodysGroup,
  presentAnybodysMachine,
  presentProviders,
} from '../administration/present.ts'
import { ApiError } from '../http/api-error.ts'
import { accountOf } from '../http/guard.ts'
import { answer, needsAccount, needsSession, noContent, problems } from '../http/replies.ts'
import type { App, Parts } from '../parts.ts'
import type { Repositories } from '../store/repositories.ts'

const tags = ['administration']
const AccountQuery = Type.Object({
  ...PageQuery.properties,
  login: Type.Optional(Type.String({ maxLength: 40, description: 'part of the sign-in name' })),
})
const MachineQuery = Type.Object({
  ...PageQuery.properties,
  hasFailed: Type.Optional(Type.Boolean({ description: 'only those whose last apply has failed' })),
})
const refusals = ['not-signed-in', 'scope-missing', 'not-operator', 'cross-site'] as const

/** What operators see and do across all accounts. */
export function registerAdministrationRoutes(app: App, parts: Parts): void {
  registerAccounts(app, parts)
  registerMachinesAndGroups(app, parts)
  registerProviders(app, parts)
  registerOperators(app, parts)
}

function registerAccounts(app: App, parts: Parts): void {
  const { read } = parts.store
  app.get('/administration/accounts', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      summary: 'List all accounts',
      ...needsAccount('administration:read'),
      querystring: AccountQuery,
      response: {
        200: answer(pageOf(AdministeredAccount), 'Newest first.'),
        ...problems(...refusals, 'invalid-cursor'),
      },
    },
    handler: async (request, reply) => {
      const login = (request.query.login ?? '').toLowerCase()
      return parts.paginate(request, reply, {
        scope: ['administration', 'accounts', login],
        query: request.query,
        read: (page) => read.administration.accounts(login, page),
        keyOf: ({ id }) => id,
        present: (accounts) => presentAccounts(parts, accounts),
      })
    },
  })
}

function registerMachinesAndGroups(app: App, parts: Parts): void {
  const { administration } = parts.store.read
  const onRequest = parts.guards.operator('administration:read')

  app.get('/administration/machines', {
    onRequest,
    schema: {
      tags,
      summary: 'List how all machines do',
      ...needsAccount('administration:read'),
      querystring: MachineQuery,
      response: {
        200: answer(pageOf(AdministeredMachine), 'Newest first.'),
        ...problems(...refusals, 'invalid-cursor'),
      },
    },
    handler: async (request, reply) => {
      const { hasFailed = false } = request.query
      return parts.paginate(request, reply, {
        scope: ['administration', 'machines', String(hasFailed)],
        query: request.query,
        read: (page) => administration.machines(hasFailed, page),
        keyOf: ({ id }) => id,
        present: (machines) => machines.map((machine) => presentAnybodysMachine(machine, parts.clock.now())),
      })
    },
  })

  app.get('/administration/groups', {
    onRequest,
    schema: {
      tags,
      summary: 'List all groups',
      ...needsAccount('administration:read'),
      querystring: PageQuery,
      response: { 200: answer(pageOf(Group), 'Newest first.'), ...problems(...refusals, 'invalid-cursor') },
    },
    handler: async (request, reply) => {
      return parts.paginate(request, reply, {
        scope: ['administration', 'groups'],
        query: request.query,
        read: (page) => administration.groups(page),
        keyOf: ({ id }) => id,
        present: (groups) => groups.map(presentAnybodysGroup),
      })
    },
  })
}

function registerProviders(app: App, parts: Parts): void {
  app.get('/administration/providers', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      summary: 'List the identity providers, and what is wrong with them',
      ...needsAccount('administration:read'),
      response: { 200: answer(AdministeredProviderList, 'Each was asked just now.'), ...problems(...refusals) },
    },
    handler: async () => ({ items: await presentProviders(parts) }),
  })
}

/** By sessions only: whoever has stolen a token could else make himself an operator for good. */
function registerOperators(app: App, parts: Parts): void {
  const onRequest = parts.guards.operatorSession
  const ByLogin = Type.Object({ login: Login })
  const change = (request: FastifyRequest): Change => {
    const { accountId: actor, askedAt: at } = accountOf(request)
    return { actor, at }
  }

  app.put('/administration/operators/:login', {
    onRequest,
    schema: {
      tags,
      summary: 'Make somebody an operator',
      ...needsSession,
      params: ByLogin,
      response: { 204: noContent, ...problems(...refusals, 'not-found') },
    },
    handler: async (request, reply) => {
      await parts.store.write(async (tx) => {
        await appointOperator(tx, await idOf(tx, request.params.login), change(request))
      })
      return reply.code(204).send(null)
    },
  })

  app.delete('/administration/operators/:login', {
    onRequest,
    schema: {
      tags,
      summary: 'Make an operator a user like all others',
      ...needsSession,
      params: ByLogin,
      response: { 204: noContent, ...problems(...refusals, 'not-found', 'last-operator') },
    },
    handler: async (request, reply) => {
      await parts.store.write(async (tx) => {
        await dismissOperator(tx, await idOf(tx, request.params.login), change(request))
      })
      return reply.code(204).send(null)
    },
  })
}

async function idOf(tx: Repositories, login: string): Promise<string> {
  const account = await tx.accounts.byLogin(login)
  if (account === undefined) throw new ApiError('not-found', `There is no account ${login}.`)
  return account.id
}
