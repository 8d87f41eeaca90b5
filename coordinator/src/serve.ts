import { runServices } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { ensureSetupToken, revokeSetupToken } from './administration/setup-token.ts'
import { buildApp } from './app.ts'
import { openKeyFile, readKeyFile } from './clusters/mesh/key-file.ts'
import { openMeshes } from './clusters/mesh/open-meshes.ts'
import type { CoordinatorConfig } from './config.ts'
import { openTlsIdentity } from './http/tls.ts'
import { createIds } from './ids.ts'
import { createBuiltInPublisher } from './market/built-in-publisher.ts'
import { createMetricsService } from './operator/metrics-service.ts'
import { createSweeper } from './operator/sweep.ts'
import { createArgon2Hasher } from './password.ts'
import { openReleases } from './releases/open-releases.ts'
import { createCoordinatorService, createFollower, createStoreService } from './service.ts'
import type { Store } from './store/store.ts'

/** The dependencies of a running coordinator. */
export interface ServeDeps {
  readonly store: Store
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly signal: AbortSignal
  /** Called with the origin once the server is listening, and with the setup token if there is no operator yet. */
  readonly onListening: (origin: string, setupToken: string | undefined) => void
}

/** Runs the coordinator on an open store until the signal aborts; closes the store at the end. */
export async function serve(config: CoordinatorConfig, deps: ServeDeps): Promise<void> {
  const { store, clock, random, log, signal } = deps
  const applied = await store.migrate()
  if (applied.length > 0) log.info({ applied }, 'store migrated')
  const mesh =
    config.mesh === undefined
      ? undefined
      : openMeshes(await openKeyFile(config.mesh.keyFile, random), config.mesh, { store, clock, random, log })
  if (mesh === undefined) log.info({}, 'mesh disabled')
  const seed = config.keyFile === undefined ? undefined : await readKeyFile(config.keyFile)
  const releases = config.releases === undefined ? undefined : await openReleases(config.releases)
  const tls = config.tls && { listen: config.tls.listen, identity: await openTlsIdentity(config.tls.file) }
  const app = await buildApp(
    {
      store,
      clock,
      random,
      log,
      passwordHasher: createArgon2Hasher(random),
      ...(mesh === undefined ? {} : { meshes: mesh.meshes }),
      ...(releases === undefined ? {} : { releases }),
      applianceFolder: config.applianceFolder,
    },
    {
      webRoot: config.webRoot,
      tlsPin: tls?.identity.pin,
      isRegistrationOpen: config.isRegistrationOpen,
      isMarketPublic: config.isMarketPublic,
      providers: config.providers,
      notifications: { ...config.notifications, seed },
      hasProcessMetrics: config.hasProcessMetrics,
      ...(config.publicUrl === undefined ? {} : { publicUrl: config.publicUrl }),
      ...(config.trustedProxies.length === 0 ? {} : { trustedProxies: config.trustedProxies }),
      limits: { storedBytesPerAccount: config.accountQuotaBytes, tokenProofMs: config.providerTokenMs },
    },
  )
  // An earlier start may have printed a link.
  if (!config.hasSetupLink) await store.write(revokeSetupToken)
  const setupToken = config.hasSetupLink ? await store.write((tx) => ensureSetupToken(tx, random)) : undefined
  const services = [
    createStoreService(store),
    ...(store.follow === undefined ? [] : [createFollower(store.follow, { clock, random, log })]),
    createSweeper(() => app.sweep().then(store.keepReserve), { clock, random, log }),
    ...(mesh === undefined ? [] : [mesh.service]),
    // It stops after the HTTP server, whose shutdown aborts the deliveries in progress.
    app.notifier,
    ...(config.metricsListen === undefined ? [] : [createMetricsService(app.renderMetrics, config.metricsListen)]),
    createCoordinatorService(
      app,
      config.listen,
      (origin) => {
        log.info({ origin, publicUrl: config.publicUrl ?? origin, pin: tls?.identity.pin }, 'listening')
        deps.onListening(origin, setupToken)
      },
      tls,
    ),
    createBuiltInPublisher(config.readyTexts, { store, clock, random, log, ids: createIds({ clock, random }) }),
  ]
  await runServices(services, { signal, stopTimeoutMs: config.stopTimeoutMs, clock, log })
  log.info({}, 'stopped')
}
