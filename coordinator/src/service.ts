import { aborted } from '@muster/runtime/async/aborted.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { repeat } from '@muster/runtime/time/repeat.ts'
import { listenWithTls, type TlsIdentity, type TlsListener } from './http/tls.ts'
import type { App } from './parts.ts'
import type { Store } from './store/store.ts'

/** The listen address; port 0 picks a free port. */
export interface ListenAddress {
  readonly host: string
  readonly port: number
}

/**
 * Runs the HTTP server as a service, which is ready once it listens. On shutdown, streams and long polls end, and
 * requests in progress are completed.
 *
 * @param onListening - called with the origin
 * @param tls - an additional HTTPS port
 */
export function createCoordinatorService(
  app: App,
  address: ListenAddress,
  onListening: (origin: string) => void,
  tls?: { readonly listen: ListenAddress; readonly identity: TlsIdentity },
): Service {
  return {
    name: 'http',
    async run({ signal, ready }) {
      let secure: TlsListener | undefined
      try {
        const origin = await app.listen(address)
        secure = tls && (await listenWithTls(app.server, tls.listen, tls.identity))
        onListening(origin)
        ready()
        await aborted(signal)
      } finally {
        await Promise.all([secure?.close(), app.close()])
      }
    },
  }
}

/** Closes the store after all other services have stopped. It must be first in the list of services. */
export function createStoreService(store: Store): Service {
  return {
    name: 'store',
    async run({ signal, ready }) {
      ready()
      await aborted(signal)
      await store.close()
    },
  }
}

/** Delay before reconnecting after a lost connection. */
const FOLLOW_AGAIN_MS = 2000

/**
 * Subscribes to other replicas' commits, so that long polls here return immediately instead of at their next check. A
 * lost connection is logged and reopened.
 */
export function createFollower(
  follow: NonNullable<Store['follow']>,
  deps: { readonly clock: Clock; readonly random: Random; readonly log: Log },
): Service {
  return {
    name: 'follower',
    async run({ signal, ready }) {
      ready()
      const round = async () => {
        await follow(signal).catch((error: unknown) => {
          if (!signal.aborted) deps.log.warn({ error }, 'lost change notifications from other replicas; reconnecting')
        })
      }
      await repeat(round, { intervalMs: FOLLOW_AGAIN_MS, jitter: 0.2, signal, ...deps })
    },
  }
}
