import { pinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { API_BASE } from '@muster/protocol/wire/common.ts'
import { Readiness } from '@muster/protocol/wire/coordinator/administration.ts'
import { Meta } from '@muster/protocol/wire/coordinator/meta.ts'
import { Type } from 'typebox'
import { notFound } from '../http/errors/api-error.ts'
import { isApiErrorCode } from '../http/errors/error-table.ts'
import { renderProblemIndex, renderProblemPage } from '../http/errors/problem-page.ts'
import { problems, success } from '../http/route-schemas.ts'
import type { CheckHealth } from '../operator/health.ts'
import type { App, Parts } from '../parts.ts'
import { VERSION } from '../version.ts'

const tags = ['system']
const Liveness = Type.Object({ status: Type.Literal('ok') })

/** Registers the routes for health checks, metadata and the OpenAPI document. */
export function registerSystemRoutes(app: App, parts: Parts, checkHealth: CheckHealth): void {
  app.get('/livez', {
    schema: {
      tags,
      operationId: 'getLiveness',
      summary: 'Liveness check',
      response: { 200: success(Liveness, 'The process is alive.'), ...problems() },
    },
    handler: async () => ({ status: 'ok' as const }),
  })

  app.get('/readyz', {
    schema: {
      tags,
      operationId: 'getReadiness',
      summary: 'Readiness check',
      response: {
        ...problems(),
        200: success(Readiness, 'Ready.'),
        503: success(Readiness, 'Not ready; see the checks.'),
      },
    },
    handler: async (_request, reply) => {
      const checks = [...(await checkHealth())]
      const isReady = !parts.stopping.aborted && checks.every((check) => check.isOk)
      return reply.code(isReady ? 200 : 503).send({ isReady, checks })
    },
  })

  app.get('/.well-known/muster.json', {
    schema: {
      tags,
      operationId: 'getMetadata',
      summary: 'Get the coordinator’s metadata',
      response: { 200: success(Meta, 'For discovery by clients and agents.'), ...problems() },
    },
    handler: async () => ({
      name: 'muster' as const,
      version: VERSION,
      apiVersions: ['v2'],
      apiBase: API_BASE,
      url: parts.tlsPin === undefined ? parts.publicUrl() : pinnedUrl(parts.publicUrl(), parts.tlsPin),
      ...(parts.isMarketPublic ? { isMarketPublic: true as const } : {}),
      isRegistrationOpen: parts.isRegistrationOpen,
      ...(parts.providers.length === 0
        ? {}
        : { providers: parts.providers.map(({ config: { name, title } }) => ({ name, title })) }),
      ...(parts.meshes === undefined
        ? {}
        : { mesh: { peer: parts.meshes.identity.peer, addresses: [...parts.meshes.addresses()] } }),
    }),
  })

  app.get('/openapi.json', {
    schema: {
      tags,
      operationId: 'getOpenApiDocument',
      summary: 'Get this OpenAPI document',
      response: { 200: Type.Record(Type.String(), Type.Unknown(), { description: 'OpenAPI 3.1.' }), ...problems() },
    },
    handler: async (_request, reply) => {
      return reply
        .type('application/json; charset=utf-8')
        .serializer(JSON.stringify)
        .send({ ...app.swagger(), servers: [{ url: parts.publicUrl() }] })
    },
  })
}

/** Registers the documentation pages that the `type` of each problem links to. */
export function registerProblemPages(app: App): void {
  app.get('/problems', {
    schema: { hide: true },
    handler: async (_request, reply) => reply.type('text/html; charset=utf-8').send(renderProblemIndex()),
  })
  app.get('/problems/:code', {
    schema: { hide: true, params: Type.Object({ code: Type.String({ maxLength: 100 }) }) },
    handler: async (request, reply) => {
      const { code } = request.params
      if (!isApiErrorCode(code)) throw notFound()
      return reply.type('text/html; charset=utf-8').send(renderProblemPage(code))
    },
  })
}
