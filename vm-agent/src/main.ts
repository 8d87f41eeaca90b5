import type { CommandIo } from '@muster/runtime/commands/command-io.ts'
import { runCommandLine } from '@muster/runtime/commands/command-line.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { type StopSignals, stopSignals } from '@muster/runtime/lifecycle/signals.ts'
import { stretchSystemClock } from '@muster/runtime/time/clock.ts'
import { COMMAND_LINE } from './commands/program.ts'

stretchSystemClock(process.env)

let signals: StopSignals | undefined
/** Installs signal handlers lazily, because the daemon installs its own. */
function listen(): StopSignals {
  signals ??= stopSignals()
  return signals
}

const io: CommandIo = {
  // Opened lazily: the daemon rarely reads it, and opening it slows startup.
  get input() {
    return process.stdin
  },
  output: process.stdout,
  errors: process.stderr,
  environment: process.env,
  get signal() {
    return listen().drain
  },
  get now() {
    return listen().now
  },
  setExitCode(code) {
    process.exitCode = code
  },
}

// A closed pipe (head, less) is not a failure.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit(EXIT.done)
  throw error
})

// Not awaited, because the single executable is CommonJS, which has no top-level await.
void runCommandLine(COMMAND_LINE, io, process.argv.slice(2))
