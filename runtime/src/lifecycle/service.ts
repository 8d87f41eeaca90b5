import { aborted } from '../async/aborted.ts'
import type { Log } from '../logging/log.ts'
import { type Clock, timeoutSignal } from '../time/clock.ts'

/** Arguments of a running service. */
export interface ServiceScope {
  /** Aborts when the service must stop. */
  readonly signal: AbortSignal
  /** Call this once the service is usable. The next service then starts. */
  ready(): void
}

/**
 * One long-running part of a daemon. `run` resolves after its signal aborts, and rejects on failure. Earlier services
 * in the list are ready while it runs, and later ones have stopped before its signal aborts.
 */
export interface Service {
  readonly name: string
  run(scope: ServiceScope): Promise<void>
}

/** Dependencies and limits of a group of services. */
export interface RunServicesOptions {
  /** Aborts to stop all services. */
  readonly signal: AbortSignal
  /** Timeout for each service to stop. After it, the service is logged and abandoned. */
  readonly stopTimeoutMs: number
  readonly clock: Clock
  readonly log: Log
}

interface Running {
  readonly name: string
  readonly stop: AbortController
  /** Settles when `run` does; never rejects. */
  readonly ended: Promise<Ending>
}

type Ending = { readonly kind: 'ended' } | { readonly kind: 'failed'; readonly error: unknown }

/**
 * Starts services in order, each once the previous one is ready. When the signal aborts or a service exits, stops them
 * in reverse order.
 *
 * @throws the first failure, after the others have stopped. An unexpected clean exit counts as a failure.
 */
export async function runServices(services: readonly Service[], options: RunServicesOptions): Promise<void> {
  const running: Running[] = []
  let firstFailure: { readonly error: unknown } | undefined
  const failed = new AbortController()
  const stopAll = AbortSignal.any([options.signal, failed.signal])

  const fail = (error: unknown) => {
    firstFailure ??= { error }
    failed.abort()
  }

  for (const service of services) {
    if (stopAll.aborted) break
    const { entry, ready } = start(service, stopAll, fail)
    running.push(entry)
    await ready
    if (!stopAll.aborted) options.log.debug({ service: entry.name }, 'service ready')
  }
  await aborted(stopAll)
  for (const entry of running.reverse()) await stop(entry, options)
  if (firstFailure !== undefined) throw firstFailure.error
}

/** Starts one service. `ready` resolves when it is ready, when it exits, or on shutdown. */
function start(service: Service, stopAll: AbortSignal, fail: (error: unknown) => void) {
  const stopper = new AbortController()
  const becameReady = Promise.withResolvers<void>()
  const run = async () => service.run({ signal: stopper.signal, ready: () => becameReady.resolve() })
  const ended = run().then(
    (): Ending => {
      if (!stopper.signal.aborted) fail(new Error(`service ${service.name} stopped unexpectedly`))
      return { kind: 'ended' }
    },
    (error: unknown): Ending => {
      const isCausedByStop = stopper.signal.aborted && error === stopper.signal.reason
      if (!isCausedByStop) fail(error)
      return isCausedByStop ? { kind: 'ended' } : { kind: 'failed', error }
    },
  )
  const ready = Promise.race([becameReady.promise, ended.then(() => undefined), aborted(stopAll)])
  return { entry: { name: service.name, stop: stopper, ended }, ready }
}

async function stop(entry: Running, options: RunServicesOptions): Promise<void> {
  entry.stop.abort(new DOMException(`${entry.name} is stopping`, 'AbortError'))
  const deadline = timeoutSignal(options.clock, options.stopTimeoutMs)
  const outcome = await Promise.race([entry.ended, aborted(deadline.signal).then(() => 'late' as const)])
  deadline.cancel()
  if (outcome === 'late') options.log.error({ service: entry.name }, 'service did not stop in time; abandoning it')
  else options.log.debug({ service: entry.name }, 'service stopped')
}
