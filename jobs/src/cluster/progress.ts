import { formatDuration } from '@muster/protocol/format/duration.ts'
import type { ComputerDeps } from '../deps.ts'

/** One line that shows how far long work is. Disposing of it erases it. */
export interface Progress extends Disposable {
  /**
   * Shows the text and the estimated time left.
   *
   * @param done - tasks or bytes, like `total`
   * @param running - tasks in parallel. They tend to end together, so the rate is measured over at least that many.
   */
  update(text: string, done: number, total: number, running?: number): void
  /** Leaves the time so far out of the estimate, if nothing is done yet. */
  excludeSetup(): void
}

/** Minimum time between two updates. In a log, each one is a line. */
const INTERVAL_MS = { terminal: 200, firstInLog: 5000, log: 30_000 } as const
/** The estimate uses this many recent changes, because a sweep gets faster with each new worker. */
const WINDOW_SAMPLES = 60
const SAMPLE_MS = 1000

/** Creates a progress line, which appears only if the work takes a while. */
export function createProgress({ terminal, clock }: Pick<ComputerDeps, 'terminal' | 'clock'>): Progress {
  const samples: { readonly at: number; readonly done: number }[] = []
  let dueAt = clock.monotonic() + (terminal.canRedraw ? INTERVAL_MS.terminal : INTERVAL_MS.firstInLog)
  let logged = ''

  function estimate(at: number, done: number, total: number, running: number): string {
    const previous = samples.at(-1)
    if (previous === undefined || (done > previous.done && at - previous.at >= SAMPLE_MS)) samples.push({ at, done })
    while (samples.length > WINDOW_SAMPLES && done - (samples[1]?.done ?? 0) > running) samples.shift()
    const [first, last] = [samples[0], samples.at(-1)]
    if (first === undefined || last === undefined || first === last || done - first.done < running) return ''
    const leftMs = ((total - done) * (last.at - first.at)) / (done - first.done) - (at - last.at)
    return leftMs >= 1000 ? `, about ${formatDuration(leftMs)} left` : ''
  }

  return {
    excludeSetup() {
      if (samples.at(-1)?.done === 0) samples[0] = { at: clock.monotonic(), done: 0 }
    },
    update(text, done, total, running = 0) {
      const now = clock.monotonic()
      const line = text + estimate(now, done, total, running)
      if (now < dueAt || text === logged) return
      dueAt = now + (terminal.canRedraw ? INTERVAL_MS.terminal : INTERVAL_MS.log)
      if (terminal.canRedraw) return terminal.redraw(line)
      logged = text
      terminal.note(line)
    },
    [Symbol.dispose]: () => terminal.redraw(''),
  }
}
