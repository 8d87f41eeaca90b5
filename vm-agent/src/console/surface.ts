import type { ConsoleDevice } from './device.ts'
import { countdownStepMs } from './format.ts'
import { type RenderOptions, renderConsole } from './render.ts'
import { renderSerial } from './serial.ts'
import type { ConsoleView } from './view.ts'

/** One console output, such as a screen, serial line or issue file. Calls never overlap, and `end` is the last. */
export interface ConsoleSurface {
  readonly name: string
  /** Draws what has changed. @throws {AgentError} console-unusable, state-unusable */
  draw(view: ConsoleView, signal: AbortSignal): Promise<void>
  /** Returns the time until a countdown needs a redraw; undefined if there is none. */
  redrawInMs(view: ConsoleView): number | undefined
  /** Removes or invalidates any PIN still on display. */
  end(view: ConsoleView, signal: AbortSignal): Promise<void>
}

const ENTER = '\x1b[?1049h\x1b[?25l\x1b[2J'
/** Also clears the screen, for terminals without an alternate screen. */
const LEAVE = '\x1b[2J\x1b[H\x1b[?25h\x1b[?1049l'

/** Escape sequence that restores the terminal when the process exits. */
export const RESTORE_TERMINAL = LEAVE

/**
 * Creates a full-screen output. It rewrites only changed lines, and restores the previous screen content at the end.
 * @param options - called on each draw, because key presses change them
 */
export function createScreenSurface(device: ConsoleDevice, options: () => RenderOptions): ConsoleSurface {
  let shown: readonly string[] | undefined
  let shownSize = ''
  return {
    name: 'screen',
    async draw(view, signal) {
      const size = device.size()
      const lines = renderConsole(view, size, options())
      const sizeKey = `${size.columns}x${size.rows}`
      const before = sizeKey === shownSize ? shown : undefined
      const changes = Array.from({ length: size.rows }, (_, row) => {
        const line = lines[row] ?? ''
        return line === (before?.[row] ?? '') ? '' : `\x1b[${row + 1};1H${line}\x1b[K`
      }).join('')
      const text = (before === undefined ? ENTER : '') + changes
      // Reset until the write succeeds, so that a failure forces a full redraw.
      shown = undefined
      if (text !== '') await device.write(text, signal)
      shown = lines
      shownSize = sizeKey
    },
    redrawInMs: (view) => minimum(durationsOf(view).map(countdownStepMs)),
    async end(_view, signal) {
      if (shown !== undefined) await device.write(LEAVE, signal)
    },
  }
}

/** Creates a line-oriented output that prints each change once and never redraws. */
export function createSerialSurface(device: ConsoleDevice): ConsoleSurface {
  let lastView: ConsoleView | undefined
  return {
    name: 'serial',
    async draw(view, signal) {
      const lines = renderSerial(lastView, view)
      if (lines.length > 0) await device.write(lines.map((line) => line + device.lineEnd).join(''), signal)
      lastView = view
    },
    redrawInMs: () => undefined,
    async end(view, signal) {
      await this.draw(view, signal)
    },
  }
}

function durationsOf({ body }: ConsoleView): readonly number[] {
  const outage = 'outage' in body ? body.outage?.retryInMs : undefined
  const own =
    body.kind === 'pin'
      ? body.expiresInMs
      : body.kind === 'offline'
        ? body.retryInMs
        : body.kind === 'pausing'
          ? body.resumeInMs
          : undefined
  return [own, outage].filter((ms) => ms !== undefined)
}

function minimum(numbers: readonly number[]): number | undefined {
  return numbers.length === 0 ? undefined : Math.min(...numbers)
}
