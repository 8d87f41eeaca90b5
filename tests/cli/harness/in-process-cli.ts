import { Readable, Writable } from 'node:stream'
import { readEnvironment } from '@muster/cli/environment.ts'
import { runCli } from '@muster/cli/run-cli.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'

/** How `muster` is run inside this process. */
export interface HereOptions {
  readonly env?: Readonly<Record<string, string>>
  readonly stdin?: string
  /** Width of the screen on which the results are shown; a file takes them when it is left out. */
  readonly columns?: number
  /** Instead of the network. */
  readonly fetch?: typeof fetch
  /** @default that of this machine */
  readonly clock?: Clock
}

/** How it ended, and what it said. */
export interface EndedHere {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

/** Runs `muster` as its entry file does, but inside this process: in milliseconds, and never held up by a busy machine. */
export async function runHere(args: readonly string[], options: HereOptions = {}): Promise<EndedHere> {
  const output = collect(options.columns)
  const errors = collect(undefined)
  const code = await runCli({
    args,
    environment: readEnvironment(options.env ?? {}, { home: '/nonexistent', hostname: 'here' }),
    streams: { input: Readable.from([options.stdin ?? '']), output: output.stream, errors: errors.stream },
    fetch: options.fetch ?? ((url, init) => fetch(url, init)),
    clock: options.clock ?? systemClock,
    random: systemRandom,
    signal: new AbortController().signal,
  })
  return { code, stdout: output.text(), stderr: errors.text() }
}

function collect(columns: number | undefined) {
  const pieces: string[] = []
  const stream = new Writable({
    write(chunk, _encoding, done) {
      pieces.push(String(chunk))
      done()
    },
  })
  const text = () => pieces.join('')
  return { text, stream: columns === undefined ? stream : Object.assign(stream, { isTTY: true, columns }) }
}
