import { createConsoleFilter, lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'

/** Default timeout for console output. It is generous because machines may be emulated and busy. */
export const CONSOLE_LIMIT_MS = 600_000
/** Number of console lines to include in a failure message. */
const TAIL_LINES = 60

/** Options for waiting for console output. */
export interface ExpectOptions {
  /** Matches only output after this offset; see `position`. @default the start */
  readonly after?: number
  readonly timeoutMs?: number
}

/** The serial console of a machine since it was switched on. */
export interface SerialConsole {
  /** All output so far, as plain text. */
  text(): string
  /** The offset of the end of the output so far. */
  position(): number
  /**
   * Waits for output that matches the pattern.
   *
   * @throws on timeout or if the machine stops, with the tail of the console
   */
  expect(pattern: RegExp, options?: ExpectOptions): Promise<RegExpExecArray>
  /** Waits for a PIN that differs from `before`, the last of them when there are several. */
  pin(before?: string): Promise<string>
  /** Sends keyboard input. */
  type(text: string): void
}

/** The machine's end of the console. */
export interface ConsoleFeed {
  readonly console: SerialConsole
  /** Appends output from the machine. */
  receive(piece: string): void
  /** Closes the console after power-off, which rejects pending waits. */
  close(why: string): void
}

/** Creates a console. @param name - the machine's name, for messages @param write - receives keyboard input */
export function createSerialConsole(name: string, write: (text: string) => void): ConsoleFeed {
  const read = createConsoleFilter()
  const watchers = new Set<() => void>()
  let text = ''
  let ended: string | undefined
  const poll = () => {
    for (const watcher of [...watchers]) watcher()
  }

  /** Resolves with the first result of `find`, which runs immediately and after each piece of output. */
  function wait<T>(what: string, find: () => T | undefined, timeoutMs: number): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const over = new AbortController()
    const fail = (why: string) => reject(new Error(`${name}: ${what} did not appear: ${why}\n${tailOf(text)}`))
    const watcher = () => {
      const found = find()
      if (found !== undefined) resolve(found)
      else if (ended !== undefined) fail(ended)
    }
    watchers.add(watcher)
    systemClock.sleep(timeoutMs, over.signal).then(
      () => fail(`waited ${timeoutMs / 1000} s`),
      () => undefined,
    )
    watcher()
    return promise.finally(() => {
      watchers.delete(watcher)
      over.abort()
    })
  }

  return {
    console: {
      text: () => text,
      position: () => text.length,
      expect: (pattern, { after = 0, timeoutMs = CONSOLE_LIMIT_MS } = {}) =>
        wait(`${pattern}`, () => pattern.exec(text.slice(after)) ?? undefined, timeoutMs),
      pin: (before) =>
        wait(
          before === undefined ? 'a PIN' : 'another PIN',
          () => {
            const pin = lastPin(text)
            return pin === before ? undefined : pin
          },
          CONSOLE_LIMIT_MS,
        ),
      type: write,
    },
    receive(piece) {
      text += read(piece)
      poll()
    },
    close(why) {
      ended = why
      poll()
    },
  }
}

function tailOf(text: string): string {
  const lines = text.split('\n').slice(-TAIL_LINES)
  return lines.map((line) => `  | ${line}`).join('\n')
}
