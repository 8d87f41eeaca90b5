import { join } from 'node:path'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { launcherOf } from './checkout.ts'
import { DemoError } from './demo-error.ts'
import { TIMEOUT_MS } from './poll.ts'
import { type RunningProgram, startProgram } from './program.ts'

/** The demo's coordinator, which keeps its URL across restarts. */
export interface DemoCoordinator extends AsyncDisposable {
  /** Local URL of its web UI and API. */
  readonly url: string
  /** The token that creates the operator's account, if there is none yet. */
  readonly setupToken: string | undefined
  /** Returns its current process. */
  program(): RunningProgram
  /** Returns its most recent log lines. */
  log(): readonly string[]
  /** Starts it again after it was killed. @throws {DemoError} coordinator-failed */
  restart(): Promise<void>
}

type RunningCoordinator = RunningProgram & Pick<DemoCoordinator, 'url' | 'setupToken' | 'log'>

/** Options for `startCoordinator`. */
export interface CoordinatorOptions {
  /** The demo's state folder. */
  readonly folder: string
  readonly configFile: string
  /** The URL from a previous run, which existing machines still use. */
  readonly previousUrl: string | undefined
  readonly signal: AbortSignal
}

/** Default port. */
const DEFAULT_PORT = '8080'
const LOG_LINES = 50

/**
 * Starts `bin/muster-coordinator` on loopback, using its previous port or the default, or a free port if that is taken.
 * The coordinator binds the port and prints it, so the demo never connects to an unrelated process.
 */
export async function startCoordinator(options: CoordinatorOptions): Promise<DemoCoordinator> {
  const preferred = options.previousUrl === undefined ? DEFAULT_PORT : new URL(options.previousUrl).port
  let current =
    (await startAt(preferred, options)) ?? (await startAt('0', options)) ?? fail(['No free port was found.'])
  const { url, setupToken } = current
  return {
    url,
    setupToken,
    program: () => current,
    log: () => current.log(),
    async restart() {
      current = (await startAt(new URL(url).port, options)) ?? fail(['Another program has taken its port.'])
    },
    [Symbol.asyncDispose]: () => current.stop(),
  }
}

/** Undefined when the port is taken. */
async function startAt(port: string, options: CoordinatorOptions): Promise<RunningCoordinator | undefined> {
  const lines: string[] = []
  const listening = Promise.withResolvers<string>()
  let setupToken: string | undefined
  const keep = (line: string) => {
    lines.push(line)
    if (lines.length > LOG_LINES) lines.shift()
  }
  const program = startProgram({
    program: launcherOf('muster-coordinator'),
    args: [
      ...['serve', '--listen', `127.0.0.1:${port}`, '--data', join(options.folder, 'coordinator')],
      ...['--mesh-listen', '/ip4/127.0.0.1/tcp/0', '--config', options.configFile],
      ...['--dist-dir', join(options.folder, 'release')],
    ],
    onOutput(line) {
      const url = /^listening on (http:\S+)$/.exec(line)?.[1]
      // The coordinator prints both lines in one write.
      const token = /\/setup#(\S+)$/.exec(line)?.[1]
      if (url !== undefined) listening.resolve(url)
      else if (token !== undefined) setupToken = token
      else keep(line)
    },
    onError: keep,
  })
  const deadline = timeoutSignal(systemClock, TIMEOUT_MS, options.signal)
  try {
    const first = await Promise.race([listening.promise, program.ended, aborted(deadline.signal)])
    if (typeof first === 'string') return { ...program, url: first, setupToken, log: () => lines }
    await program.stop()
    options.signal.throwIfAborted()
    return first === EXIT.tryAgain ? undefined : fail(lines)
  } finally {
    deadline.cancel()
  }
}

function fail(lines: readonly string[]): never {
  throw new DemoError('coordinator-failed', `The coordinator did not start:\n${lines.join('\n')}`)
}
