import { PassThrough, Readable, Writable } from 'node:stream'
import { runCli } from '@muster/cli/run-cli.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { readEnvironment } from '@muster/runtime/workstation/environment.ts'

/** Options for running `muster` in this process. */
export interface HereOptions {
  readonly env?: Readonly<Record<string, string>>
  readonly stdin?: string
  /** Makes the command interactive, and answers its yes-or-no prompts in turn. Further prompts get a no. */
  readonly responses?: readonly ('y' | 'n')[]
  /** Terminal width. If omitted, output behaves as if redirected to a file. */
  readonly columns?: number
  /** Replaces network access. */
  readonly fetch?: typeof fetch
  /** @default the system clock */
  readonly clock?: Clock
  /** Acts as Ctrl-C. */
  readonly signal?: AbortSignal
}

/** The exit code and output. */
export interface EndedHere {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

/** Runs `muster` as its entry point does, but in this process, which takes milliseconds even on a busy machine. */
export async function runHere(args: readonly string[], options: HereOptions = {}): Promise<EndedHere> {
  const output = collect(options.columns)
  const responses = [...(options.responses ?? [])]
  const keyboard = options.responses && Object.assign(new PassThrough(), { isTTY: true })
  const errors = collect(options.columns ?? (keyboard && 200), (text) => {
    if (/\[y\/n\] $/i.test(text)) setImmediate(() => keyboard?.write(`${responses.shift() ?? 'n'}\n`))
  })
  const code = await runCli({
    args,
    environment: readEnvironment(options.env ?? {}, {
      home: options.env?.['HOME'] ?? '/nonexistent',
      hostname: 'here',
    }),
    streams: { input: keyboard ?? Readable.from([options.stdin ?? '']), output: output.stream, errors: errors.stream },
    fetch: options.fetch,
    clock: options.clock ?? systemClock,
    random: systemRandom,
    signal: options.signal ?? new AbortController().signal,
  })
  return { code, stdout: output.text(), stderr: errors.text() }
}

/** Shortens the pauses between polls, and leaves timeouts as they are. */
export const hurriedClock: Clock = {
  ...systemClock,
  sleep: (ms, signal) => systemClock.sleep(ms > 5000 ? ms : Math.min(ms, 10), signal),
}

function collect(columns: number | undefined, onWrite?: (text: string) => void) {
  const pieces: string[] = []
  const stream = new Writable({
    write(chunk, _encoding, done) {
      pieces.push(String(chunk))
      onWrite?.(String(chunk))
      done()
    },
  })
  const text = () => pieces.join('')
  return { text, stream: columns === undefined ? stream : Object.assign(stream, { isTTY: true, columns }) }
}
