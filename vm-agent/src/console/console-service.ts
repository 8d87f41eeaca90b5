import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { AgentError } from '../machine/agent-error.ts'
import type { ConsoleSurface } from './surface.ts'
import type { ConsoleView } from './view.ts'

/** The source of the console's content. */
export interface ViewSource {
  /** Returns the current view, with durations relative to now. */
  view(): ConsoleView
  /** Resolves at the next change; rejects when the signal aborts. */
  changed(signal: AbortSignal): Promise<void>
}

/** Dependencies of the console. */
export interface ConsoleDeps {
  readonly clock: Clock
  readonly log: Log
  readonly source: ViewSource
  readonly surfaces: readonly ConsoleSurface[]
}

/** Timeout for the final console output when the agent stops. */
const SHUTDOWN_TIMEOUT_MS = 1_000

/**
 * Shows the machine's state until stopped. A write failure is logged once and retried at the next change; it never
 * stops the agent.
 */
export function createConsoleService(deps: ConsoleDeps): Service {
  const { clock, source, surfaces } = deps
  const failing = new Map<ConsoleSurface, string>()

  async function guarded(surface: ConsoleSurface, task: () => Promise<void>, signal: AbortSignal): Promise<void> {
    try {
      await task()
      failing.delete(surface)
    } catch (error) {
      if (signal.aborted) return
      if (!(error instanceof AgentError)) throw error
      if (failing.get(surface) !== error.message) deps.log.warn({ console: surface.name, error }, error.message)
      failing.set(surface, error.message)
    }
  }

  async function drawAll(signal: AbortSignal): Promise<number | undefined> {
    const view = source.view()
    for (const surface of surfaces) await guarded(surface, () => surface.draw(view, signal), signal)
    const waits = surfaces.map((surface) => surface.redrawInMs(view)).filter((ms) => ms !== undefined)
    return waits.length === 0 ? undefined : Math.min(...waits)
  }

  async function endAll(): Promise<void> {
    const signal = AbortSignal.timeout(SHUTDOWN_TIMEOUT_MS)
    const last = source.view()
    // Show the result of an apply that finished during shutdown, but never a PIN.
    if (last.body.kind === 'paired')
      for (const surface of surfaces) await guarded(surface, () => surface.draw(last, signal), signal)
    const reason = last.body.kind === 'pin' ? 'earlier PINs no longer work.' : 'shutdown was requested.'
    const view: ConsoleView = { ...last, body: { kind: 'stopped', reason } }
    for (const surface of surfaces) await guarded(surface, () => surface.end(view, signal), signal)
  }

  return {
    name: 'console',
    async run({ signal, ready }) {
      try {
        while (!signal.aborted) {
          const turn = new AbortController()
          const combined = AbortSignal.any([signal, turn.signal])
          // Listening starts before drawing, so that a change in between is not missed.
          const change = source.changed(combined)
          const redrawInMs = await drawAll(signal)
          ready()
          const redraw = redrawInMs === undefined ? [] : [clock.sleep(redrawInMs, combined)]
          const wakes = [change, ...redraw]
          await Promise.race(wakes).catch((error: unknown) => {
            if (!signal.aborted) throw error
          })
          turn.abort()
          await Promise.allSettled(wakes)
        }
      } finally {
        await endAll()
      }
    },
  }
}
