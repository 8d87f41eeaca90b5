import { shorten } from '@muster/protocol/encoding/printable.ts'
import type { CommandIo } from '@muster/runtime/commands/command-io.ts'

const HOME = '\u001b[H'
const CLEAR_LINE = '\u001b[K'
const CLEAR_BELOW = '\u001b[J'
const HIDE_CURSOR = '\u001b[?25l'
const SHOW_CURSOR = '\u001b[?25h'
const CLEAR_ALL = '\u001b[2J'
const DEFAULT_COLUMNS = 80
const DEFAULT_ROWS = 24

/** The output area of `--watch`. */
export interface WatchScreen {
  show(lines: readonly string[]): void
  /** Restores the terminal and leaves the last output visible. */
  close(): void
}

/** On a terminal, each update replaces the previous one. Otherwise updates are appended, separated by an empty line. */
export function openWatchScreen(io: Pick<CommandIo, 'output'>): WatchScreen {
  const { output } = io
  if (!output.isTTY) {
    let isFirst = true
    return {
      show(lines) {
        output.write(`${isFirst ? '' : '\n'}${lines.join('\n')}\n`)
        isFirst = false
      },
      close: () => undefined,
    }
  }
  let shown: readonly string[] = []
  const draw = () => {
    const size = { columns: output.columns ?? DEFAULT_COLUMNS, rows: output.rows ?? DEFAULT_ROWS }
    const text = fitScreen(shown, size).map((line) => `${line}${CLEAR_LINE}\n`)
    output.write(`${HOME}${text.join('')}${CLEAR_BELOW}`)
  }
  const onResize = () => {
    output.write(CLEAR_ALL)
    draw()
  }
  output.on('resize', onResize)
  output.write(`${HIDE_CURSOR}${CLEAR_ALL}`)
  return {
    show(lines) {
      shown = lines
      draw()
    },
    close() {
      output.off('resize', onResize)
      output.write(SHOW_CURSOR)
    },
  }
}

/** Truncates lines to fit the screen. The last line counts those omitted. */
function fitScreen(lines: readonly string[], screen: { readonly columns: number; readonly rows: number }) {
  const remaining = Math.max(2, screen.rows - 1)
  const shown =
    lines.length <= remaining ? lines : [...lines.slice(0, remaining - 1), `… and ${lines.length - remaining + 1} more`]
  return shown.map((line) => shorten(line, screen.columns))
}
