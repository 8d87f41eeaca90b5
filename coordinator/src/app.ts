import type { IncomingMessage } from 'node:http'
import fastifyCookie from '@fastify/cookie'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { API_BASE } from '@muster/protocol/wire/common.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import Fastify, { type FastifyReply, type FastifyRequest } from 'fastify'
import { createPasswordTurns } from './accounts/password-turns.ts'
import { plainAddress } from './address.ts'
import type { ClusterMeshes } from './clusters/mesh/meshes.ts'
import { type AllowedMethods, rememberRoutes } from './http/allowed-methods.ts'
import { ApiError, notFound } from './http/api-error.ts'
import { compressAnswers } from './http/compression.ts'
import { boundConnections, closeUnusedConnections } from './http/connections.ts'
import { createFairWrites } from './http/fair-writes.ts'
import { createGuards } from './http/guard.ts'
import { addJsonParser } from './http/json-body.ts'
import { describeApi } from './http/openapi.ts'
import { createPaginate } from './http/pagination.ts'
import { sendProblem } from './http/problem.ts'
import { createRateLimits } from './http/rate-limit.ts'
import { setSecurityHeaders } from './http/security-headers.ts'
import { createSharedSerializers } from './http/serializers.ts'
import { createTraffic } from './http/traffic.ts'
import { compileValidator } from './http/validate.ts'
import { servePages, wantsPage } from './http/web-pages.ts'
import { type CreateId, createIds } from './ids.ts'
import { DEFAULT_LIMITS, type Limits } from './limits.ts'
import { createHealthCheck } from './operator/health.ts'
import { createMetrics } from './operator/metrics.ts'
import { observeRequests } from './operator/observe.ts'
import { sweep } from './operator/sweep.ts'
import type { App, Parts } from './parts.ts'
import type { PasswordHasher } from './password.ts'
import { createProviderClient } from './providers/client.ts'
import type { ProviderConfig } from './providers/config.ts'
import type { ReleaseFolder } from './releases/release-folder.ts'
import { registerAccountRoutes } from './routes/accounts.ts'
import { registerAdministrationRoutes } from './routes/administration.ts'
import { registerCloudAccessRoutes } from './routes/cloud-access.ts'
import { registerCloudRoutes } from './routes/clouds.ts'
import { registerClusterMachineRoutes } from './routes/cluster-machines.ts'
import { registerClusterVersionRoutes } from './routes/cluster-versions.ts'
import { registerClusterRoutes } from './routes/clusters.ts'
import { registerContextRoutes } from './routes/contexts.ts'
import { registerDeploymentRoutes } from './routes/deployments.ts'
import { registerDeviceRoutes } from './routes/devices.ts'
import { registerDistRoutes } from './routes/dist.ts'
import { registerEventRoutes } from './routes/events.ts'
import { registerGroupRoutes } from './routes/groups.ts'
import { registerMachineAccessRoutes } from './routes/machine-access.ts'
import { registerMachineRoutes } from './routes/machines.ts'
import { registerMarketRoutes } from './routes/market.ts'
import { registerMarketOpinionRoutes } from './routes/market-opinions.ts'
import { registerOrderRoutes } from './routes/orders.ts'
import { registerOriginRoutes } from './routes/origins.ts'
import { registerPairingRoutes } from './routes/pairings.ts'
import { registerProviderRoutes } from './routes/providers.ts'
import { registerPublicationRoutes } from './routes/publications.ts'
import { registerReleaseRoutes } from './routes/releases.ts'
import { registerSessionRoutes } from './routes/sessions.ts'
import { registerShareRoutes } from './routes/shares.ts'
import { registerProblemPages, registerSystemRoutes } from './routes/system.ts'
import { registerTokenRoutes } from './routes/tokens.ts'
import { registerUsageRoutes } from './routes/usage.ts'
import type { Store } from './store/store.ts'
import { createWakeups } from './wakeups.ts'

/** What the server stands on. The store is migrated and stays open; the caller closes it after the server. */
export interface AppDeps {
  readonly store: Store
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly passwordHasher: PasswordHasher
  /** @default none: clusters can be read and deleted only */
  readonly meshes?: ClusterMeshes
  /** @default none: no agents are served */
  readonly releases?: ReleaseFolder
}

/** How the server behaves. */
export interface AppOptions {
  /** Origin under which people reach it. @default the address it listens at */
  readonly publicUrl?: string
  /** Folder of the built pages. @default none, the API alone */
  readonly webRoot?: string
  /** Whether people may create accounts. @default true */
  readonly isRegistrationOpen?: boolean
  /** Identity providers with which people sign in. @default none */
  readonly providers?: readonly ProviderConfig[]
  /** Addresses or networks of proxies whose X-Forwarded-For is believed. @default none */
  readonly trustedProxies?: readonly string[]
  /** @default DEFAULT_LIMITS */
  readonly limits?: Partial<Limits>
  /** Adds memory, processor and event-loop numbers to `/metrics`. @default false */
  readonly hasProcessMetrics?: boolean
}

/**
 * Builds the server without listening.
 *
 * @throws {StoreError} when the store does not answer
 */
export async function buildApp(deps: AppDeps, options: AppOptions = {}): Promise<App> {
  const ids = createIds(deps)
  const limits = { ...DEFAULT_LIMITS, ...options.limits }
  const app: App = Fastify({
    logger: false,
    trustProxy: options.trustedProxies === undefined ? false : [...options.trustedProxies],
    genReqId: (raw) => requestId(raw.headers['x-request-id']) ?? ids('req'),
    forceCloseConnections: 'idle',
    exposeHeadRoutes: true,
    bodyLimit: 65_536,
    requestTimeout: limits.requestMs,
    http: { headersTimeout: limits.requestMs / 4, connectionsCheckingInterval: limits.requestMs / 20 },
    schemaController: { compilersFactory: { buildSerializer: createSharedSerializers() } },
  }).withTypeProvider<TypeBoxTypeProvider>()
  const parts = await createParts(app, deps, ids, limits, options)

  app.decorateRequest('principal', null)
  app.decorateRequest('publicOrigin', parts.publicUrl)
  app.setValidatorCompiler(compileValidator)
  addJsonParser(app)
  const allowed = rememberRoutes(app)
  app.decorate('sweep', () => sweep(parts))
  app.addHook('onRequest', (request, reply, done) => {
    plainForwarded(request.raw)
    setSecurityHeaders(request, reply)
    done()
  })
  boundConnections(app.server, limits.connections)
  closeUnusedConnections(app.server, parts.stopping)
  boundTraffic(app, parts)
  observeRequests(app, parts)
  app.setErrorHandler((error, request, reply) => sendProblem(error, request, reply, deps.log))
  await app.register(fastifyCookie)
  await compressAnswers(app)
  await describeApi(app)
  const hasPages = await servePages(app, options.webRoot)
  setNotFound(app, hasPages, allowed, deps.log)
  registerSystemRoutes(app, parts, createHealthCheck(deps))
  registerProblemPages(app)
  registerDistRoutes(app, parts)
  await app.register(
    (api, _options, done) => {
      registerApi(api.withTypeProvider<TypeBoxTypeProvider>(), parts)
      done()
    },
    { prefix: API_BASE },
  )
  return app
}

/** Bounds what is received and sent at one time; guards come before, so that a wrong token costs no memory. */
function boundTraffic(app: App, { traffic, stopping }: Parts): void {
  app.addHook('preParsing', async (request, reply) => traffic.receive(request, reply))
  app.addHook('preValidation', async (request) => traffic.received(request))
  app.addHook('onSend', async (request, reply, payload) => {
    // A connection on which a request was under way when the server stopped listening would be kept for the next one.
    if (stopping.aborted) reply.header('connection', 'close')
    if (typeof payload === 'string' || Buffer.isBuffer(payload)) traffic.send(request, reply, payload.length)
  })
}

function registerApi(api: App, parts: Parts): void {
  registerAccountRoutes(api, parts)
  registerSessionRoutes(api, parts)
  registerProviderRoutes(api, parts)
  registerTokenRoutes(api, parts)
  registerDeviceRoutes(api, parts)
  registerContextRoutes(api, parts)
  registerShareRoutes(api, parts)
  registerOriginRoutes(api, parts)
  registerMarketRoutes(api, parts)
  registerPublicationRoutes(api, parts)
  registerMarketOpinionRoutes(api, parts)
  registerGroupRoutes(api, parts)
  registerAdministrationRoutes(api, parts)
  registerPairingRoutes(api, parts)
  registerMachineRoutes(api, parts)
  registerMachineAccessRoutes(api, parts)
  registerOrderRoutes(api, parts)
  registerClusterRoutes(api, parts)
  registerClusterVersionRoutes(api, parts)
  registerClusterMachineRoutes(api, parts)
  registerDeploymentRoutes(api, parts)
  registerUsageRoutes(api, parts)
  registerCloudRoutes(api, parts)
  registerCloudAccessRoutes(api, parts)
  registerReleaseRoutes(api, parts)
  registerEventRoutes(api, parts)
}

async function createParts(
  app: App,
  deps: AppDeps,
  ids: CreateId,
  limits: Limits,
  options: AppOptions,
): Promise<Parts> {
  const { clock, random } = deps
  const { store, follow, writeAs } = createFairWrites(deps.store, clock)
  follow(app)
  const metrics = createMetrics({ hasProcessMetrics: options.hasProcessMetrics ?? false })
  const wakeups = createWakeups()
  const stopping = new AbortController()
  store.onCommit(wakeups.notify)
  app.addHook('preClose', async () => stopping.abort())
  const publicOrigin = options.publicUrl === undefined ? '' : new URL(options.publicUrl).origin
  const cursorKey = Buffer.from(random.bytes(32)).toString('base64url')
  return {
    ...deps,
    store,
    writeAs,
    ids,
    wakeups,
    stopping: stopping.signal,
    limits,
    rateLimits: createRateLimits({ clock, ids, store, stopping: stopping.signal }),
    traffic: createTraffic({ clock, limits, metrics }),
    guards: createGuards({ store, clock, limits }),
    hasherFor: createPasswordTurns(deps.passwordHasher, clock),
    paginate: createPaginate(await store.write((tx) => tx.settings.getOrCreate('cursor-key', cursorKey))),
    metrics,
    meshes: deps.meshes,
    releases: deps.releases,
    isRegistrationOpen: options.isRegistrationOpen ?? true,
    providers: (options.providers ?? []).map((config) => createProviderClient(config, deps)),
    publicUrl: options.publicUrl === undefined ? () => listeningOrigin(app) : () => publicOrigin,
  }
}

/** Where the server listens; before that, where it would by default. */
function listeningOrigin(app: App): string {
  const address = app.server.address()
  if (address === null || typeof address === 'string') return 'http://localhost'
  const isAny = address.address === '0.0.0.0' || address.address === '::'
  const host = address.family === 'IPv6' ? `[${address.address}]` : address.address
  return `http://${isAny ? 'localhost' : host}:${address.port}`
}

function setNotFound(app: App, hasPages: boolean, allowed: AllowedMethods, log: Log): void {
  app.setNotFoundHandler((request: FastifyRequest, reply: FastifyReply) => {
    if (hasPages && wantsPage(request)) return reply.header('cache-control', 'no-cache').sendFile('index.html')
    return sendProblem(unknownRoute(allowed, request), request, reply, log)
  })
}

/** 405 with the methods that the path has, else 404. */
function unknownRoute(allowed: AllowedMethods, request: FastifyRequest): ApiError {
  const methods = allowed(request.url.split('?')[0] ?? '/')
  if (methods.length === 0) return notFound()
  return new ApiError('method-not-allowed', undefined, { headers: { allow: methods.join(', ') } })
}

/** Some proxies write ports and brackets into X-Forwarded-For: without them one address is one address. */
function plainForwarded({ headers }: IncomingMessage): void {
  const forwarded = headers['x-forwarded-for']
  if (typeof forwarded === 'string') headers['x-forwarded-for'] = forwarded.split(',').map(plainAddress).join(', ')
}

/** An id that a proxy gave, if it is harmless. */
function requestId(header: string | string[] | undefined): string | undefined {
  return typeof header === 'string' && /^[A-Za-z0-9_-]{8,64}$/.test(header) ? header : undefined
}
