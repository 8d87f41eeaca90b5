import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import {
  Context,
  ContextChange,
  ContextId,
  ContextVersion,
  ContextVersionInfo,
  NewContext,
  NewContextVersion,
  VersionNumber,
} from '@muster/protocol/wire/contexts/contexts.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { accessOf, decideAccess, type Permission } from '../access.ts'
import { changeContext, createContext, deleteContext, saveVersion } from '../contexts/change.ts'
import { presentContexts, presentOne, presentVersion } from '../contexts/present.ts'
import { accountOf } from '../http/auth/guard.ts'
import { notFound } from '../http/errors/api-error.ts'
import { etagOf, requireMatch } from '../http/etag.ts'
import { createIdempotencyGuard } from '../http/idempotency.ts'
import { IdempotencyKey, IfMatch, needsAccount, noContent, problems, success } from '../http/route-schemas.ts'
import { NO_NUL } from '../http/validation/json-body.ts'
import { findReadable, withoutNote } from '../market/readable-context.ts'
import type { App, Parts } from '../parts.ts'
import { OwnerQuery, ownerFilterOf } from '../sharing/owner-filter.ts'
import { readPerson } from '../sharing/person.ts'
import { requireRight } from '../sharing/require-right.ts'
import type { StoredContext } from '../store/contexts/contexts.ts'
import type { Repositories } from '../store/repositories.ts'

/** Body limit for the largest context with every character escaped. */
const BODY_LIMIT = 4_000_000
const tags = ['contexts']
const ById = Type.Object({ id: ContextId })
const ByVersion = Type.Object({ id: ContextId, version: VersionNumber })
const ListQuery = Type.Object({
  ...PageQuery.properties,
  name: Type.Optional(Type.String({ maxLength: 100, pattern: NO_NUL, description: 'Exact name' })),
  query: Type.Optional(
    Type.String({ maxLength: 200, pattern: NO_NUL, description: 'Substring of the name or description' }),
  ),
  ...OwnerQuery.properties,
})
const Both = Type.Object({ ...IfMatch.properties, ...IdempotencyKey.properties })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const
/** Errors for users who can read a context but not change it. */
const foreign = ['right-missing'] as const
const stored = ['too-large', 'not-text', 'not-sealed', 'unsupported-media-type', 'quota-exceeded'] as const
const keyed = ['idempotency-key-missing', 'idempotency-key-reused', 'request-in-flight'] as const
const matched = ['precondition-required', 'precondition-failed'] as const

/** Registers the routes for contexts and their versions. */
export function registerContextRoutes(app: App, parts: Parts): void {
  const { store } = parts
  const { read } = parts.store
  const runIdempotent = createIdempotencyGuard(parts)

  app.get('/contexts', {
    onRequest: parts.guards.account('contexts:read'),
    schema: {
      tags,
      operationId: 'listContexts',
      summary: 'List contexts',
      ...needsAccount('contexts:read'),
      querystring: ListQuery,
      response: { 200: success(pageOf(Context), 'Newest first.'), ...problems(...account, 'invalid-cursor') },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      const access = decideAccess(await readPerson(parts.store.read, accountOf(request)), 'read')
      const { name, query, owner = '', isShared = false } = request.query
      const filter = {
        ...(name === undefined ? {} : { name: name.normalize('NFC') }),
        ...(query === undefined ? {} : { query }),
        ...ownerFilterOf(request.query),
      }
      return parts.paginate(request, reply, {
        scope: ['contexts', accountId, name ?? '', query ?? '', owner, String(isShared)],
        query: request.query,
        read: (page) => parts.store.read.contexts.list(access, filter, page),
        keyOf: (context) => context.id,
        present: (contexts) => presentContexts(parts.store.read, accountOf(request), contexts),
      })
    },
  })

  app.get('/contexts/:id', {
    onRequest: parts.guards.account('contexts:read'),
    schema: {
      tags,
      operationId: 'getContext',
      summary: 'Get a context',
      ...needsAccount('contexts:read'),
      params: ById,
      response: { 200: success(Context, 'With its ETag.'), ...problems(...account) },
    },
    handler: async (request, reply) => {
      const { context, present } = await findReadable(parts.store.read, accountOf(request), request.params.id)
      reply.header('etag', etagOf(context.id, context.revision))
      return present()
    },
  })

  app.get('/contexts/:id/versions', {
    onRequest: parts.guards.account('contexts:read'),
    schema: {
      tags,
      operationId: 'listContextVersions',
      summary: 'List the versions of a context',
      ...needsAccount('contexts:read'),
      params: ById,
      querystring: PageQuery,
      response: {
        200: success(pageOf(ContextVersionInfo), 'Newest first.'),
        ...problems(...account, 'invalid-cursor'),
      },
    },
    handler: async (request, reply) => {
      const { id } = request.params
      const { versions: readable } = await findReadable(read, accountOf(request), id)
      return parts.paginate(request, reply, {
        scope: ['versions', id],
        query: request.query,
        read: (page) => read.versions.list(id, page, readable),
        keyOf: (version) => String(version.version),
        present: async (versions) => {
          const uses = await read.machines.usesOf(accessOf(accountOf(request).accountId), [id])
          return versions.map((one) => presentVersion(id, readable === undefined ? one : withoutNote(one), uses))
        },
      })
    },
  })

  app.get('/contexts/:id/versions/:version', {
    onRequest: parts.guards.account('contexts:read'),
    schema: {
      tags,
      operationId: 'getContextVersion',
      summary: 'Get a version with its body',
      ...needsAccount('contexts:read'),
      params: ByVersion,
      response: { 200: success(ContextVersion, 'Versions are immutable.'), ...problems(...account) },
    },
    handler: async (request, reply) => {
      const { context, versions } = await findReadable(read, accountOf(request), request.params.id)
      const version = await read.versions.find(context.id, request.params.version)
      if (version === undefined || versions?.includes(version.version) === false) throw notFound()
      await parts.traffic.prepare(request, reply, version.sizeBytes)
      const body = await read.versions.body(context.id, request.params.version)
      if (body === undefined) throw notFound()
      const uses = await read.machines.usesOf(accessOf(accountOf(request).accountId), [context.id])
      reply.header('etag', `"${version.digest}"`)
      const shown = presentVersion(context.id, versions === undefined ? version : withoutNote(version), uses)
      return { ...shown, contextId: context.id, contextName: context.name, body }
    },
  })

  app.post('/contexts', {
    bodyLimit: BODY_LIMIT,
    onRequest: parts.guards.account('contexts:write'),
    schema: {
      tags,
      operationId: 'createContext',
      summary: 'Create a context with its first version',
      ...needsAccount('contexts:write'),
      headers: IdempotencyKey,
      body: NewContext,
      response: {
        201: success(Context, 'With its ETag.'),
        ...problems(...account, ...stored, ...keyed, 'name-taken', 'too-many'),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      const made = await runIdempotent(
        request,
        reply,
        accountId,
        (tx) => createContext(parts, tx, accountId, request.body),
        (tx, { id }) => findContext(tx, request, id, 'read'),
      )
      return reply.send(made)
    },
  })

  app.post('/contexts/:id/versions', {
    bodyLimit: BODY_LIMIT,
    onRequest: parts.guards.account('contexts:write'),
    schema: {
      tags,
      operationId: 'createContextVersion',
      summary: 'Save a new version',
      ...needsAccount('contexts:write'),
      params: ById,
      headers: Both,
      body: NewContextVersion,
      response: {
        201: success(Context, 'The context with its new latest version and ETag.'),
        ...problems(...account, ...foreign, ...stored, ...keyed, ...matched),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      const made = await runIdempotent(
        request,
        reply,
        accountId,
        async (tx) => {
          const context = await matchedContext(tx, request, request.params.id, 'edit')
          return saveVersion(parts, tx, accountId, context, request.body)
        },
        (tx) => findContext(tx, request, request.params.id, 'edit'),
      )
      return reply.send(made)
    },
  })

  app.patch('/contexts/:id', {
    bodyLimit: 20_000,
    onRequest: parts.guards.account('contexts:write'),
    schema: {
      tags,
      operationId: 'updateContext',
      summary: 'Update the name or description',
      ...needsAccount('contexts:write'),
      params: ById,
      headers: IfMatch,
      body: ContextChange,
      response: {
        200: success(Context, 'With the new ETag.'),
        ...problems(...account, ...foreign, ...matched, 'name-taken', 'context-published'),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      const [context, presented] = await store.write(async (tx) => {
        const found = await matchedContext(tx, request, request.params.id, 'manage')
        const changed = await changeContext(parts, tx, accountId, found, request.body)
        return [changed, await presentOne(tx, accountOf(request), changed)] as const
      })
      reply.header('etag', etagOf(context.id, context.revision))
      return presented
    },
  })

  app.delete('/contexts/:id', {
    onRequest: parts.guards.account('contexts:write'),
    schema: {
      tags,
      operationId: 'deleteContext',
      summary: 'Delete a context that no machine uses',
      ...needsAccount('contexts:write'),
      params: ById,
      headers: IfMatch,
      response: {
        204: noContent,
        ...problems(...account, ...foreign, ...matched, 'context-in-use', 'context-published'),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      await store.write(async (tx) =>
        deleteContext(parts, tx, accountId, await matchedContext(tx, request, request.params.id, 'manage')),
      )
      return reply.code(204).send(null)
    },
  })
}

/** Returns a context on which the caller has this permission. @throws {ApiError} not-found, right-missing */
function findContext(
  read: Repositories,
  request: FastifyRequest,
  id: string,
  permission: Permission,
): Promise<StoredContext> {
  return requireRight(read, accountOf(request), permission, (access) => read.contexts.find(access, id))
}

async function matchedContext(
  tx: Repositories,
  request: FastifyRequest,
  id: string,
  permission: Permission,
): Promise<StoredContext> {
  const context = await findContext(tx, request, id, permission)
  requireMatch(request, etagOf(context.id, context.revision))
  return context
}
