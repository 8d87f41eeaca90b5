import type { IncomingMessage } from 'node:http'
import fastifyCookie from '@fastify/cookie'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { API_BASE } from '@muster/protocol/wire/common.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import Fastify, { type FastifyReply, type FastifyRequest } from 'fastify'
import { createPasswordQueue } from './accounts/password-queue.ts'
import { plainAddress } from './address.ts'
import type { ClusterMeshes } from './clusters/mesh/meshes.ts'
import { type AllowedMethods, rememberRoutes } from './http/allowed-methods.ts'
import { createGuards } from './http/auth/guard.ts'
import { compressResponses } from './http/compression.ts'
import { ApiError } from './http/errors/api-error.ts'
import { sendProblem } from './http/errors/problem.ts'
import { describeApi } from './http/openapi/describe-api.ts'
import { createPaginate } from './http/pagination.ts'
import { setSecurityHeaders } from './http/security-headers.ts'
import { createSharedSerializers } from './http/serializers.ts'
import { boundConnections, closeUnusedConnections } from './http/throttling/connections.ts'
import { createFairWrites } from './http/throttling/fair-writes.ts'
import { createRateLimits } from './http/throttling/rate-limit.ts'
import { createTraffic } from './http/throttling/traffic.ts'
import { addJsonParser } from './http/validation/json-body.ts'
import { compileValidator } from './http/validation/validate.ts'
import { isPageRequest, servePages } from './http/web-pages.ts'
import { type CreateId, createIds } from './ids.ts'
import { DEFAULT_LIMITS, type Limits } from './limits.ts'
import type { NotificationConfig } from './notifications/config.ts'
import { createNotifier } from './notifier/notifier.ts'
import { createHealthCheck } from './operator/health.ts'
import { createMetrics } from './operator/metrics.ts'
import { renderAllMetrics } from './operator/metrics-service.ts'
import { observeRequests } from './operator/observe.ts'
import { sweep } from './operator/sweep.ts'
import type { App, Parts } from './parts.ts'
import type { PasswordHasher } from './password.ts'
import { createProviderClient } from './providers/client.ts'
import type { ProviderConfig } from './providers/config.ts'
import type { ReleaseFolder } from './releases/release-folder.ts'
import { registerAccountRoutes } from './routes/accounts/accounts.ts'
import { registerAdministrationRoutes } from './routes/accounts/administration.ts'
import { registerDeviceRoutes } from './routes/accounts/devices.ts'
import { registerNotificationRoutes } from './routes/accounts/notifications.ts'
import { registerProviderRoutes } from './routes/accounts/providers.ts'
import { registerSessionRoutes } from './routes/accounts/sessions.ts'
import { registerTokenRoutes } from './routes/accounts/tokens.ts'
import { registerCloudAccessRoutes } from './routes/clouds/cloud-access.ts'
import { registerCloudRoutes } from './routes/clouds/clouds.ts'
import { registerAdministratorRoutes } from './routes/clusters/administrators.ts'
import { registerClusterMachineRoutes } from './routes/clusters/cluster-machines.ts'
import { registerClusterVersionRoutes } from './routes/clusters/cluster-versions.ts'
import { registerClusterRoutes } from './routes/clusters/clusters.ts'
import { registerDeploymentRoutes } from './routes/clusters/deployments.ts'
import { registerUsageRoutes } from './routes/clusters/usage.ts'
import { registerContextRoutes } from './routes/contexts.ts'
import { registerEventRoutes } from './routes/events.ts'
import { registerMachineKeyRoutes } from './routes/machines/machine-keys.ts'
import { registerMachineRoutes } from './routes/machines/machines.ts'
import { registerOrderRoutes } from './routes/machines/orders.ts'
import { registerPairingRoutes } from './routes/machines/pairings.ts'
import { registerMarketRoutes } from './routes/market/market.ts'
import { registerMarketFeedbackRoutes } from './routes/market/market-feedback.ts'
import { registerPublicationRoutes } from './routes/market/publications.ts'
import { registerDistRoutes } from './routes/releases/dist.ts'
import { registerInstallRoute, registerReleaseRoutes } from './routes/releases/releases.ts'
import { registerGroupRoutes } from './routes/sharing/groups.ts'
import { registerShareRoutes } from './routes/sharing/shares.ts'
import { registerProblemPages, registerSystemRoutes } from './routes/system.ts'
import type { Store } from './store/store.ts'
import { createWakeups } from './wakeups.ts'

/** The User-Agent of the CLI of Muster 0.4.0. Agents of that version are served, so that they can be upgraded. */
const OUTDATED_CLI = /^muster\/0\.4\./

/** The server's dependencies. The store must be migrated and open; the caller closes it after the server. */
export interface AppDeps {
  readonly store: Store
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly passwordHasher: PasswordHasher
  /** @default none: clusters can only be read and deleted */
  readonly meshes?: ClusterMeshes
  /** @default none: no agents are served */
  readonly releases?: ReleaseFolder
  /** @default none: no VM image is served */
  readonly applianceFolder?: string | undefined
}

/** The server's options. */
export interface AppOptions {
  /** The public origin. @default the listen address */
  readonly publicUrl?: string
  /** Set if the public origin is this server's own HTTPS port, and plain HTTP comes through a tunnel. */
  readonly tlsPin?: string | undefined
  /** Folder of the built web UI. @default none: only the API is served */
  readonly webRoot?: string
  /** Whether anyone can create an account. @default true */
  readonly isRegistrationOpen?: boolean
  /** Whether the market can be read without signing in. @default false */
  readonly isMarketPublic?: boolean
  /** Identity providers for single sign-on. @default none */
  readonly providers?: readonly ProviderConfig[]
  /** Addresses or networks of proxies whose X-Forwarded-For header is trusted. @default none */
  readonly trustedProxies?: readonly string[]
  /** @default no mail, and webhooks to public hosts only */
  readonly notifications?: NotificationConfig
  /** @default DEFAULT_LIMITS */
  readonly limits?: Partial<Limits>
  /** Adds memory, CPU and event-loop metrics to `/metrics`. @default false */
  readonly hasProcessMetrics?: boolean
}

/**
 * Builds the server without listening.
 *
 * @throws {StoreError} if the store is unavailable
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
  app.decorateRequest('hasOwnTls', options.tlsPin !== undefined)
  app.setValidatorCompiler(compileValidator)
  addJsonParser(app)
  const allowed = rememberRoutes(app)
  app.decorate('renderMetrics', () => renderAllMetrics(parts))
  app.decorate('sweep', () => sweep(parts))
  app.decorate('notifier', createNotifier(parts))
  app.addHook('onRequest', (request, reply, done) => {
    plainForwarded(request.raw)
    setSecurityHeaders(request, reply)
    done(OUTDATED_CLI.test(request.headers['user-agent'] ?? '') ? new ApiError('client-outdated') : undefined)
  })
  boundConnections(app.server, limits.connections)
  closeUnusedConnections(app.server, parts.stopping)
  boundTraffic(app, parts)
  observeRequests(app, parts)
  app.setErrorHandler((error, request, reply) => sendProblem(error, request, reply, deps.log))
  await app.register(fastifyCookie)
  await compressResponses(app)
  await describeApi(app)
  const hasPages = await servePages(app, options.webRoot)
  setNotFound(app, hasPages, allowed, deps.log)
  registerSystemRoutes(app, parts, createHealthCheck(deps))
  registerProblemPages(app)
  registerDistRoutes(app, parts)
  registerInstallRoute(app, parts)
  await app.register(
    (api, _options, done) => {
      registerApi(api.withTypeProvider<TypeBoxTypeProvider>(), parts)
      done()
    },
    { prefix: API_BASE },
  )
  return app
}

/** Limits the bytes in flight in both directions. Guards run first, so a request with a bad token uses no memory. */
function boundTraffic(app: App, { traffic, stopping }: Parts): void {
  app.addHook('preParsing', async (request, reply) => traffic.receive(request, reply))
  app.addHook('preValidation', async (request) => traffic.received(request))
  app.addHook('onSend', async (request, reply, payload) => {
    // Otherwise a connection that was busy when the server stopped listening would stay open for another request.
    if (stopping.aborted) reply.header('connection', 'close')
    if (typeof payload === 'string' || Buffer.isBuffer(payload)) traffic.send(request, reply, payload.length)
  })
}

function registerApi(api: App, parts: Parts): void {
  registerAccountRoutes(api, parts)
  registerSessionRoutes(api, parts)
  registerProviderRoutes(api, parts)
  registerTokenRoutes(api, parts)
  registerNotificationRoutes(api, parts)
  registerDeviceRoutes(api, parts)
  registerContextRoutes(api, parts)
  registerShareRoutes(api, parts)
  registerMarketRoutes(api, parts)
  registerPublicationRoutes(api, parts)
  registerMarketFeedbackRoutes(api, parts)
  registerGroupRoutes(api, parts)
  registerAdministrationRoutes(api, parts)
  registerPairingRoutes(api, parts)
  registerMachineRoutes(api, parts)
  registerMachineKeyRoutes(api, parts)
  registerOrderRoutes(api, parts)
  registerClusterRoutes(api, parts)
  registerClusterVersionRoutes(api, parts)
  registerClusterMachineRoutes(api, parts)
  registerDeploymentRoutes(api, parts)
  registerAdministratorRoutes(api, parts)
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
    guards: createGuards({ store, clock, limits, isMarketPublic: options.isMarketPublic ?? false }),
    hasherFor: createPasswordQueue(deps.passwordHasher, clock),
    paginate: createPaginate(await store.write((tx) => tx.settings.getOrCreate('cursor-key', cursorKey))),
    metrics,
    meshes: deps.meshes,
    releases: deps.releases,
    applianceFolder: deps.applianceFolder,
    isRegistrationOpen: options.isRegistrationOpen ?? true,
    isMarketPublic: options.isMarketPublic ?? false,
    providers: (options.providers ?? []).map((config) => createProviderClient(config, deps)),
    tlsPin: options.tlsPin,
    notifications: options.notifications ?? { smtp: undefined, allowedWebhookHosts: [] },
    publicUrl: options.publicUrl === undefined ? () => listeningOrigin(app) : () => publicOrigin,
  }
}

/** Returns the origin on which the server listens, or a default before it does. */
function listeningOrigin(app: App): string {
  const address = app.server.address()
  if (address === null || typeof address === 'string') return 'http://localhost'
  const isAny = address.address === '0.0.0.0' || address.address === '::'
  const host = address.family === 'IPv6' ? `[${address.address}]` : address.address
  return `http://${isAny ? 'localhost' : host}:${address.port}`
}

function setNotFound(app: App, hasPages: boolean, allowed: AllowedMethods, log: Log): void {
  app.setNotFoundHandler((request: FastifyRequest, reply: FastifyReply) => {
    if (hasPages && isPageRequest(request)) return reply.header('cache-control', 'no-cache').sendFile('index.html')
    return sendProblem(unknownRoute(allowed, request), request, reply, log)
  })
}

/** Returns 405 with the path's allowed methods, or 404 if the path does not exist. */
function unknownRoute(allowed: AllowedMethods, request: FastifyRequest): ApiError {
  const methods = allowed(request.url.split('?')[0] ?? '/')
  if (methods.length === 0) return new ApiError('unknown-route')
  return new ApiError('method-not-allowed', undefined, { headers: { allow: methods.join(', ') } })
}

/** Strips the ports and brackets that some proxies put in X-Forwarded-For, so that each address has one spelling. */
function plainForwarded({ headers }: IncomingMessage): void {
  const forwarded = headers['x-forwarded-for']
  if (typeof forwarded === 'string') headers['x-forwarded-for'] = forwarded.split(',').map(plainAddress).join(', ')
}

/** Returns the request id set by a proxy, if it is well-formed. */
function requestId(header: string | string[] | undefined): string | undefined {
  return typeof header === 'string' && /^[A-Za-z0-9_-]{8,64}$/.test(header) ? header : undefined
}
