import { Readable } from 'node:stream'
import { Login } from '@muster/protocol/wire/accounts/accounts.ts'
import { Group } from '@muster/protocol/wire/accounts/groups.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import {
  AdministeredAccount,
  AdministeredCloud,
  AdministeredMachine,
  AdministeredProviderList,
  AuditLogQuery,
  SystemStatus,
} from '@muster/protocol/wire/coordinator/administration.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { deleteAccount } from '../../accounts/own-account.ts'
import { requireConfirmed } from '../../accounts/sessions.ts'
import { exportAuditLog } from '../../administration/audit-log.ts'
import { appointOperator, type Change, dismissOperator } from '../../administration/operators.ts'
import {
  presentAccounts,
  presentAdminCloud,
  presentAdminGroup,
  presentAdminMachine,
  presentProviders,
} from '../../administration/present.ts'
import { resumeAccount, suspendAccount } from '../../administration/suspension.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import { needsAccount, needsSession, noContent, problems, success } from '../../http/route-schemas.ts'
import { readSystemStatus } from '../../operator/system-status.ts'
import type { App, Parts } from '../../parts.ts'
import type { Repositories } from '../../store/repositories.ts'

const tags = ['administration']
const AccountQuery = Type.Object({
  ...PageQuery.properties,
  login: Type.Optional(Type.String({ maxLength: 40, description: 'Substring of the sign-in name' })),
})
const MachineQuery = Type.Object({
  ...PageQuery.properties,
  hasFailed: Type.Optional(Type.Boolean({ description: 'Only machines whose last apply failed' })),
})
const MACHINES_RUNNING_HINT =
  'Only their owners can delete these machines. Suspend the account until they have done so.'
const AUDIT_TYPES = { csv: 'text/csv', jsonl: 'application/jsonl' } as const
const auditFile = { schema: Type.Unsafe<Readable>({ type: 'string' }) }
const refusals = ['not-signed-in', 'scope-missing', 'not-operator', 'cross-site'] as const

/** Registers the operators' routes, which span all accounts. */
export function registerAdministrationRoutes(app: App, parts: Parts): void {
  const { read } = parts.store
  const { administration } = parts.store.read
  const ByLogin = Type.Object({ login: Login })
  const change = (request: FastifyRequest): Change => {
    const { accountId: actor, requestedAt: at } = accountOf(request)
    return { actor, at }
  }

  app.get('/administration/status', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      operationId: 'getSystemStatus',
      summary: 'Get the coordinator’s health and the versions in use',
      ...needsAccount('administration:read'),
      response: { 200: success(SystemStatus, 'The checks run during the request.'), ...problems(...refusals) },
    },
    handler: () => readSystemStatus(parts),
  })

  app.get('/administration/clouds', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      operationId: 'listAllClouds',
      summary: 'List the status of all clouds',
      ...needsAccount('administration:read'),
      querystring: PageQuery,
      response: {
        200: success(pageOf(AdministeredCloud), 'Newest first.'),
        ...problems(...refusals, 'invalid-cursor'),
      },
    },
    handler: (request, reply) =>
      parts.paginate(request, reply, {
        scope: ['administration', 'clouds'],
        query: request.query,
        read: read.clouds.listAll,
        keyOf: ({ id }) => id,
        present: (clouds) => clouds.map((cloud) => presentAdminCloud(cloud, parts.clock.now())),
      }),
  })

  app.get('/administration/audit-log', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      operationId: 'exportAuditLog',
      summary: 'Export the audit log of all accounts',
      ...needsAccount('administration:read'),
      querystring: AuditLogQuery,
      response: {
        200: {
          description: 'Streamed, oldest first.',
          content: { [AUDIT_TYPES.csv]: auditFile, [AUDIT_TYPES.jsonl]: auditFile },
        },
        ...problems(...refusals),
      },
    },
    handler: async (request, reply) => {
      const { format, since } = request.query
      parts.log.info({ accountId: accountOf(request).accountId, since }, 'audit log export started')
      const lines = Readable.from(exportAuditLog(administration, request.query), {
        objectMode: false,
        signal: parts.stopping,
      })
      return reply
        .type(`${AUDIT_TYPES[format]}; charset=utf-8`)
        .header('content-disposition', `attachment; filename="muster-audit-log.${format}"`)
        .send(lines)
    },
  })

  app.get('/administration/accounts', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      operationId: 'listAllAccounts',
      summary: 'List all accounts',
      ...needsAccount('administration:read'),
      querystring: AccountQuery,
      response: {
        200: success(pageOf(AdministeredAccount), 'Newest first.'),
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

  app.get('/administration/machines', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      operationId: 'listAllMachines',
      summary: 'List the status of all machines',
      ...needsAccount('administration:read'),
      querystring: MachineQuery,
      response: {
        200: success(pageOf(AdministeredMachine), 'Newest first.'),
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
        present: (machines) => machines.map((machine) => presentAdminMachine(machine, parts.clock.now())),
      })
    },
  })

  app.get('/administration/groups', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      operationId: 'listAllGroups',
      summary: 'List all groups',
      ...needsAccount('administration:read'),
      querystring: PageQuery,
      response: { 200: success(pageOf(Group), 'Newest first.'), ...problems(...refusals, 'invalid-cursor') },
    },
    handler: async (request, reply) => {
      return parts.paginate(request, reply, {
        scope: ['administration', 'groups'],
        query: request.query,
        read: (page) => administration.groups(page),
        keyOf: ({ id }) => id,
        present: (groups) => groups.map(presentAdminGroup),
      })
    },
  })

  app.get('/administration/providers', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      operationId: 'listIdentityProviders',
      summary: 'List identity providers and their problems',
      ...needsAccount('administration:read'),
      response: {
        200: success(AdministeredProviderList, 'Each provider is checked during the request.'),
        ...problems(...refusals),
      },
    },
    handler: async () => ({ items: await presentProviders(parts) }),
  })

  // Session only: otherwise a stolen API token could grant a permanent operator role.
  app.put('/administration/operators/:login', {
    onRequest: parts.guards.operatorSession,
    schema: {
      tags,
      operationId: 'grantOperatorRole',
      summary: 'Grant the operator role',
      ...needsSession,
      params: ByLogin,
      response: { 204: noContent, ...problems(...refusals, 'not-found', 'account-suspended') },
    },
    handler: async (request, reply) => {
      await parts.store.write(async (tx) => {
        await appointOperator(tx, await idOf(tx, request.params.login), change(request))
      })
      return reply.code(204).send(null)
    },
  })

  app.delete('/administration/operators/:login', {
    onRequest: parts.guards.operatorSession,
    schema: {
      tags,
      operationId: 'revokeOperatorRole',
      summary: 'Revoke the operator role',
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

  for (const [method, operationId, summary, apply] of [
    ['PUT', 'suspendAccount', 'Suspend an account', suspendAccount],
    ['DELETE', 'resumeAccount', 'Resume a suspended account', resumeAccount],
  ] as const) {
    app.route({
      method,
      url: '/administration/accounts/:login/suspension',
      onRequest: parts.guards.operatorSession,
      schema: {
        tags,
        operationId,
        summary,
        ...needsSession,
        params: ByLogin,
        response: { 204: noContent, ...problems(...refusals, 'not-found', 'last-operator') },
      },
      handler: async (request, reply) => {
        await parts.store.write(async (tx) => apply(tx, await idOf(tx, request.params.login), change(request)))
        return reply.code(204).send(null)
      },
    })
  }

  app.delete('/administration/accounts/:login', {
    onRequest: parts.guards.operatorSession,
    schema: {
      tags,
      operationId: 'deleteAccount',
      summary: 'Delete an account and everything it owns',
      ...needsSession,
      params: ByLogin,
      response: {
        204: noContent,
        ...problems(
          ...refusals,
          'not-found',
          'confirmation-needed',
          'last-operator',
          'cluster-deployed',
          'cloud-in-use',
        ),
      },
    },
    handler: async (request, reply) => {
      const { login } = request.params
      await parts.store.write(async (tx) => {
        await requireConfirmed(parts, tx.sessions, accountOf(request))
        await deleteAccount(tx, { id: await idOf(tx, login), login }, change(request)).catch((error: unknown) => {
          if (!(error instanceof ApiError) || error.code === 'last-operator') throw error
          throw new ApiError(error.code, error.message, { hint: MACHINES_RUNNING_HINT })
        })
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
