import { CONTEXT_ENDPOINTS } from '@muster/protocol/api/endpoints/contexts.ts'
import type { FastifyRequest } from 'fastify'
import { accessOf, decideAccess, type Permission } from '../access.ts'
import { changeContext, createContext, deleteContext, saveVersion } from '../contexts/change.ts'
import { presentContexts, presentOne, presentVersion } from '../contexts/present.ts'
import { accountOf } from '../http/auth/guard.ts'
import { notFound } from '../http/errors/api-error.ts'
import { etagOf, requireMatch } from '../http/etag.ts'
import { createIdempotencyGuard } from '../http/idempotency.ts'
import { createRouter } from '../http/router.ts'
import { findReadable, withoutNote } from '../market/readable-context.ts'
import type { App, Parts } from '../parts.ts'
import { ownerFilterOf } from '../sharing/owner-filter.ts'
import { readPerson } from '../sharing/person.ts'
import { requireRight } from '../sharing/require-right.ts'
import type { StoredContext } from '../store/contexts/contexts.ts'
import type { Repositories } from '../store/repositories.ts'

/** Body limit for the largest context with every character escaped. */
const BODY_LIMIT = 4_000_000

/** Registers the routes for contexts and their versions. */
export function registerContextRoutes(app: App, parts: Parts): void {
  const { store } = parts
  const { read } = parts.store
  const runIdempotent = createIdempotencyGuard(parts)

  const route = createRouter(app, parts, 'contexts')

  route(CONTEXT_ENDPOINTS.list, {
    response: 'Newest first.',
    errors: ['not-found', 'invalid-cursor'],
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

  route(CONTEXT_ENDPOINTS.get, {
    response: 'With its ETag.',
    errors: ['not-found'],
    handler: async (request, reply) => {
      const { context, present } = await findReadable(parts.store.read, accountOf(request), request.params.id)
      reply.header('etag', etagOf(context.id, context.revision))
      return present()
    },
  })

  route(CONTEXT_ENDPOINTS.listVersions, {
    response: 'Newest first.',
    errors: ['not-found', 'invalid-cursor'],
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

  route(CONTEXT_ENDPOINTS.version, {
    response: 'Versions are immutable.',
    errors: ['not-found'],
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

  route(CONTEXT_ENDPOINTS.create, {
    bodyLimit: BODY_LIMIT,
    response: 'With its ETag.',
    errors: [
      'not-found',
      'too-large',
      'not-text',
      'not-sealed',
      'unsupported-media-type',
      'quota-exceeded',
      'request-in-flight',
      'name-taken',
      'too-many',
    ],
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      const made = await runIdempotent(
        request,
        reply,
        accountId,
        (tx) => createContext(parts, tx, accountId, request.body),
        (tx, { id }) => findContext(tx, request, id, 'read'),
      )
      return made
    },
  })

  route(CONTEXT_ENDPOINTS.saveVersion, {
    bodyLimit: BODY_LIMIT,
    response: 'The context with its new latest version and ETag.',
    errors: [
      'not-found',
      'right-missing',
      'too-large',
      'not-text',
      'not-sealed',
      'unsupported-media-type',
      'quota-exceeded',
      'request-in-flight',
    ],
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
      return made
    },
  })

  route(CONTEXT_ENDPOINTS.change, {
    bodyLimit: 20_000,
    response: 'With the new ETag.',
    errors: ['not-found', 'right-missing', 'name-taken', 'context-published'],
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

  route(CONTEXT_ENDPOINTS.remove, {
    errors: ['not-found', 'right-missing', 'context-in-use', 'context-published'],
    handler: async (request) => {
      const { accountId } = accountOf(request)
      await store.write(async (tx) =>
        deleteContext(parts, tx, accountId, await matchedContext(tx, request, request.params.id, 'manage')),
      )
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
