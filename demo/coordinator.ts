import { join } from 'node:path'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { type RunningProgram, startProgram } from './program.ts'
import { WorldError } from './world-error.ts'

/** A coordinator that answers. */
export interface RunningCoordinator extends RunningProgram {
  /** Address of its pages and API on this machine. */
  readonly url: string
  /** The last lines that it has written. */
  log(): readonly string[]
}

/** How it is started. */
export interface CoordinatorOptions {
  readonly binFolder: string
  readonly dataFolder: string
  readonly distFolder: string | undefined
  readonly configFile: string
  /** Where machines of an earlier time know it. */
  readonly earlierUrl: string | undefined
  readonly signal: AbortSignal
}

/** Where people expect a try-out. */
const USUAL_PORT = '8080'
const START_TIMEOUT_MS = 60_000
const LOG_LINES = 50

/**
 * Starts `bin/muster-coordinator` on the loopback: at its earlier port or the usual one, and when that is taken at one that
 * is free. The coordinator itself takes the port and says which, so this never talks to an unrelated program.
 */
export async function startCoordinator(options: CoordinatorOptions): Promise<RunningCoordinator> {
  const wanted = options.earlierUrl === undefined ? USUAL_PORT : new URL(options.earlierUrl).port
  return (await startAt(wanted, options)) ?? (await startAt('0', options)) ?? fail(['It found no free port.'])
}

/** Undefined when the port is taken. */
async function startAt(port: string, options: CoordinatorOptions): Promise<RunningCoordinator | undefined> {
  const lines: string[] = []
  const listening = Promise.withResolvers<string>()
  const keep = (line: string) => {
    lines.push(line)
    if (lines.length > LOG_LINES) lines.shift()
  }
  const program = startProgram({
    name: 'coordinator',
    program: join(options.binFolder, 'muster-coordinator'),
    args: [
      ...['serve', '--listen', `127.0.0.1:${port}`, '--data', options.dataFolder],
      ...['--mesh-listen', '/ip4/127.0.0.1/tcp/0', '--config', options.configFile],
      ...(options.distFolder === undefined ? [] : ['--dist-dir', options.distFolder]),
    ],
    onOutput(line) {
      const url = /^listening on (http:\S+)$/.exec(line)?.[1]
      if (url === undefined) keep(line)
      else listening.resolve(url)
    },
    onError: keep,
  })
  const deadline = timeoutSignal(systemClock, START_TIMEOUT_MS, options.signal)
  try {
    const first = await Promise.race([listening.promise, program.ended, aborted(deadline.signal)])
    if (typeof first === 'string') return { ...program, url: first, log: () => lines }
    await program.stop()
    options.signal.throwIfAborted()
    return first === EXIT.tryAgain ? undefined : fail(lines)
  } finally {
    deadline.cancel()
  }
}

function fail(lines: readonly string[]): never {
  throw new WorldError('coordinator-failed', `The coordinator did not start:\n${lines.join('\n')}`)
}
