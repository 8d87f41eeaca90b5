import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { ProbeOptions } from './probes.ts'
import {
  DEFAULT_PROBE_OPTIONS,
  initialProbes,
  nextProbes,
  type ProbeEffect,
  type ProbeEvent,
  type ProbeRun,
  type ProbeSpec,
  type ProbeTarget,
} from './probes.ts'

/** Dependencies of a prober. */
export interface ProberDeps {
  readonly clock: Clock
  /** Interval while the target passes. */
  readonly intervalMs: number
  /** @default `DEFAULT_PROBE_OPTIONS` */
  readonly options?: Partial<ProbeOptions>
  readonly perform: (spec: ProbeSpec, signal: AbortSignal) => Promise<boolean>
  readonly onResult: (target: ProbeTarget, isOk: boolean) => void
}

/** Probes targets periodically, as `nextProbes` decides. */
export interface Prober {
  setTargets(targets: readonly ProbeTarget[]): void
  /** About once a second. */
  tick(): void
  runs(): readonly ProbeRun[]
  /** Aborts running probes and ignores their results. */
  stop(): void
}

/** Creates a prober without targets. */
export function createProber({ clock, intervalMs, options, perform, onResult }: ProberDeps): Prober {
  let state = initialProbes({ ...DEFAULT_PROBE_OPTIONS, ...options, intervalMs })
  const stopped = new AbortController()
  const dispatch = (event: ProbeEvent) => {
    if (stopped.signal.aborted) return
    const next = nextProbes(state, event, clock.monotonic())
    state = next.state
    for (const effect of next.effects) performEffect(effect)
  }
  const performEffect = (effect: ProbeEffect) => {
    if (effect.type === 'run') {
      void run(effect)
    } else if (effect.type === 'result') {
      const target = state.runs.get(effect.id)?.target
      if (target !== undefined) onResult(target, effect.isOk)
    }
  }
  const run = async ({ id, run: number, spec, timeoutMs }: Extract<ProbeEffect, { type: 'run' }>) => {
    const deadline = timeoutSignal(clock, timeoutMs, stopped.signal)
    // A probe that cannot be performed has failed.
    const isOk = await perform(spec, deadline.signal).catch(() => false)
    deadline.cancel()
    dispatch({ type: 'ended', id, run: number, isOk })
  }
  return {
    setTargets: (targets) => dispatch({ type: 'targets', targets }),
    tick: () => dispatch({ type: 'tick' }),
    runs: () => [...state.runs.values()],
    stop: () => stopped.abort(),
  }
}
