import { fstatSync } from 'node:fs'
import { createInterface } from 'node:readline/promises'
import { type Readable, Writable } from 'node:stream'
import { styleText } from 'node:util'
import { Secret } from '@muster/protocol/secret.ts'
import { CliError } from '../cli-error.ts'
import { createEscapeFilter } from './escape-filter.ts'
import { wrapText } from './wrap.ts'

/** Text styles. A style must never be the only carrier of meaning. */
export type Style = 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'cyan'

/** An output stream. `isTTY` and `columns` are set for terminals. */
export type ScreenOrFile = Writable & {
  readonly isTTY?: boolean
  readonly columns?: number
  readonly rows?: number
  readonly fd?: number
}

/** Streams of the process. */
export interface TerminalStreams {
  readonly input: Readable & { readonly isTTY?: boolean; readonly fd?: number }
  readonly output: ScreenOrFile
  readonly errors: ScreenOrFile
}

/** Output mode. */
export interface TerminalOptions {
  /** Prints results and errors only. */
  readonly isQuiet: boolean
  /** Results as JSON; implies quiet. */
  readonly isJson: boolean
}

/** All user interaction. Results go to standard output and everything else to standard error. */
export interface Terminal {
  readonly isJson: boolean
  /** Whether the user can be prompted. */
  readonly isInteractive: boolean
  /** Terminal width, or undefined if standard output is not a terminal. */
  readonly columns: number | undefined
  /** Standard input, for a command that passes it on. It must be paused before a prompt. */
  readonly input: TerminalStreams['input']
  /** Whether standard error is a terminal that shows text. */
  readonly canRedraw: boolean
  /** Shows lines of progress there, until anything else is printed. Silent like `note`. */
  redraw(text: string): void
  /** Prints a line of human-readable output. Does nothing with --json. */
  print(text: string): void
  /** Prints text verbatim, without a newline. Does nothing with --json. */
  printText(text: string): void
  /** Passes on a job's output, filtered for a terminal. With --json, it becomes `{"stdout": …}` on standard error. */
  relay(stream: 'stdout' | 'stderr', bytes: Uint8Array): void
  /** Prints the machine-readable result. Does nothing without --json. */
  printJson(value: unknown): void
  /** Prints progress; silent with --quiet and --json. */
  note(text: string): void
  /** Prints to standard error even with --quiet: `text`, wrapped on a terminal, or `value` as one line with --json. */
  report(text: string, value: Readonly<Record<string, unknown>>): void
  /** One sentence: `warning: …`, or with --json `{"warning": …}`. */
  warn(sentence: string): void
  /** Keeps a text out of the transcript, if one is being recorded. */
  omitFromTranscript?(text: string): void
  /** Styles a text if the stream supports it and NO_COLOR is not set. */
  paint(style: Style, text: string, stream?: 'output' | 'errors'): string
  /** Prompts for a line of input. @throws {CliError} not-interactive; the signal's reason on Ctrl-C */
  prompt(message: string, signal: AbortSignal): Promise<string>
  /** Prompts for yes or no, and returns true for yes. @throws as `prompt` */
  confirm(message: string, signal: AbortSignal): Promise<boolean>
  /** Prompts without echoing the input. @param option - what scripts use instead @throws as `prompt` */
  promptHidden(message: string, signal: AbortSignal, option?: string): Promise<Secret>
  /** Reads all of standard input. @throws {CliError} bad-file - it exceeds `maxBytes` */
  readInput(maxBytes: number): Promise<Uint8Array>
}

const NEWLINE = 0x0a

/** Whether two streams end up in the same terminal, pipe or file, as after `2>&1`. */
function isSameDestination(one: ScreenOrFile, other: ScreenOrFile): boolean {
  if (one === other || one.fd === undefined || other.fd === undefined) return one === other
  const [left, right] = [fstatSync(one.fd), fstatSync(other.fd)]
  return left.dev === right.dev && left.ino === right.ino
}

/** The width of a terminal. Undefined for a file, a pipe, or a terminal that reports no size. */
export function columnsOf(stream: ScreenOrFile): number | undefined {
  return stream.isTTY === true ? stream.columns || undefined : undefined
}

/** Creates a terminal on the given streams. */
export function createTerminal(streams: TerminalStreams, options: TerminalOptions): Terminal {
  const { input, output, errors } = streams
  // With --json, the output that a prompt refers to is hidden, so prompts are disabled.
  const isInteractive = input.isTTY === true && errors.isTTY === true && !options.isJson
  const isSilent = options.isQuiet || options.isJson
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() }
  const filters = { stdout: createEscapeFilter(), stderr: createEscapeFilter() }
  const canRedraw = errors.isTTY === true && !options.isJson
  let drawnLines = 0
  /** Whether relayed output has left a line unfinished where messages go. */
  let isMidLine = false

  function finishLine(): void {
    if (isMidLine) errors.write('\n')
    isMidLine = false
  }

  function redraw(text: string): void {
    if (!canRedraw || isSilent || (text === '' && drawnLines === 0)) return
    finishLine()
    // A line that wraps, or that scrolls off the screen, could not be erased again.
    const lines = text.split('\n', errors.rows || 24).map((line) => line.slice(0, (errors.columns || 80) - 1))
    const eraseEarlier = drawnLines > 1 ? `\u001b[${drawnLines - 1}A\u001b[J` : ''
    errors.write(`\r${eraseEarlier}${lines.join('\u001b[K\n')}\u001b[K`)
    drawnLines = text === '' ? 0 : lines.length
  }

  function write(stream: Writable, data: string | Uint8Array): void {
    redraw('')
    stream.write(data)
  }

  function report(text: string, value: Readonly<Record<string, unknown>>): void {
    finishLine()
    write(errors, `${options.isJson ? formatJson(value) : wrapText(text, columnsOf(errors))}\n`)
  }

  async function prompt(
    message: string,
    isHidden: boolean,
    signal: AbortSignal,
    option = 'an option',
  ): Promise<string> {
    if (!isInteractive) {
      throw new CliError('not-interactive', `Cannot prompt in non-interactive mode: ${message.trim()}`, {
        hint: `Use ${option} instead; see --help.`,
      })
    }
    if (input.readableEnded) throw new DOMException('the input ended', 'AbortError')
    redraw('')
    const screen = isHidden ? new Writable({ write: (_chunk, _encoding, done) => done() }) : errors
    const lines = createInterface({ input, output: screen, terminal: true, prompt: '' })
    // Print the prompt only after readline has disabled echo, so that fast typing stays hidden.
    if (isHidden) errors.write(message)
    const interrupted = new AbortController()
    lines.on('SIGINT', () => interrupted.abort(new DOMException('stopped by Ctrl-C', 'AbortError')))
    lines.on('close', () => interrupted.abort(new DOMException('the input ended', 'AbortError')))
    try {
      // Pass a visible prompt to readline, which would otherwise erase it when redrawing the line.
      return await lines.question(isHidden ? '' : message, { signal: AbortSignal.any([signal, interrupted.signal]) })
    } finally {
      lines.close()
      if (isHidden) errors.write('\n')
    }
  }

  return {
    isJson: options.isJson,
    isInteractive,
    input,
    canRedraw,
    redraw,
    columns: columnsOf(output),
    print(text) {
      if (!options.isJson) write(output, `${text}\n`)
    },
    printText(text) {
      if (!options.isJson) write(output, text)
    },
    relay(stream, bytes) {
      const target = stream === 'stdout' ? output : errors
      const decode = () => decoders[stream].decode(bytes, { stream: true })
      if (options.isJson) return report('', { [stream]: decode() })
      write(target, target.isTTY === true ? filters[stream](decode()) : bytes)
      if (bytes.length > 0 && isSameDestination(target, errors)) isMidLine = bytes.at(-1) !== NEWLINE
    },
    printJson(value) {
      if (options.isJson) output.write(`${formatJson(value, 2)}\n`)
    },
    note(text) {
      if (isSilent) return
      finishLine()
      write(errors, `${text}\n`)
    },
    report,
    warn: (sentence) =>
      report(`${styleText('yellow', 'warning', { stream: errors })}: ${sentence}`, { warning: sentence }),
    paint: (style, text, stream = 'output') => styleText(style, text, { stream: streams[stream] }),
    prompt: (message, signal) => prompt(message, false, signal),
    async confirm(message, signal) {
      const reply = (await prompt(`${message} [y/N] `, false, signal, '--yes')).trim().toLowerCase()
      return reply === 'y' || reply === 'yes'
    },
    promptHidden: async (message, signal, option) => new Secret(await prompt(message, true, signal, option)),
    readInput: (maxBytes) => readAll(input, maxBytes),
  }
}

/** Also escapes the C1 control characters, which JSON allows and some terminals obey. */
export function formatJson(value: unknown, indent = 0): string {
  const text = JSON.stringify(value ?? null, undefined, indent)
  return text.replaceAll(/[\u007f-\u009f]/g, (control) => `\\u00${control.charCodeAt(0).toString(16)}`)
}

async function readAll(input: AsyncIterable<Uint8Array | string>, maxBytes: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of input) {
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk
    size += bytes.length
    if (size > maxBytes) {
      throw new CliError('bad-file', `Standard input is larger than ${maxBytes} bytes`, {
        hint: 'Check what is piped into this command.',
      })
    }
    chunks.push(bytes)
  }
  return Buffer.concat(chunks)
}
