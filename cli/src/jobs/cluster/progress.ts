import { formatDuration } from '@muster/protocol/format/duration.ts'
import type { CliDeps } from '../../deps.ts'

/** One line that shows how far long work is. Disposing of it erases it. */
export interface Progress extends Disposable {
  /** @param fraction - of the work that is done, from which the time left is estimated; undefined while it waits */
  update(text: string, fraction?: number): void
}

/** Minimum time between two updates. In a log, each one is a line. */
const INTERVAL_MS = { terminal: 200, firstInLog: 5000, log: 30_000 } as const
/** The estimate uses this many recent changes, because a sweep gets faster with each new worker. */
const MAX_SAMPLES = 60
const SAMPLE_MS = 1000

/** Creates a progress line, which appears only if the work takes a while. */
export function createProgress({ terminal, clock }: Pick<CliDeps, 'terminal' | 'clock'>): Progress {
  let samples: readonly { readonly at: number; readonly fraction: number }[] = []
  let dueAt = clock.monotonic() + (terminal.canRedraw ? INTERVAL_MS.terminal : INTERVAL_MS.firstInLog)
  let logged = ''

  function estimate(at: number, fraction: number): string {
    const previous = samples.at(-1)
    if (previous === undefined || (fraction > previous.fraction && at - previous.at >= SAMPLE_MS))
      samples = [...samples, { at, fraction }].slice(-MAX_SAMPLES)
    const [first, last] = [samples[0], samples.at(-1)]
    if (first === undefined || last === undefined || first === last) return ''
    const leftMs = ((1 - last.fraction) * (last.at - first.at)) / (last.fraction - first.fraction) - (at - last.at)
    return leftMs >= 1000 ? `, about ${formatDuration(leftMs)} left` : ''
  }

  return {
    update(text, fraction) {
      const now = clock.monotonic()
      const line = text + (fraction === undefined || Number.isNaN(fraction) ? '' : estimate(now, fraction))
      if (now < dueAt || text === logged) return
      dueAt = now + (terminal.canRedraw ? INTERVAL_MS.terminal : INTERVAL_MS.log)
      if (terminal.canRedraw) return terminal.redraw(line)
      logged = text
      terminal.note(line)
    },
    [Symbol.dispose]: () => terminal.redraw(''),
  }
}
