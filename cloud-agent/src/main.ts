import { runCommandLine } from '@muster/runtime/commands/command-line.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { stopSignals } from '@muster/runtime/lifecycle/signals.ts'
import { stretchSystemClock } from '@muster/runtime/time/clock.ts'
import type { AgentIo } from './commands/agent-io.ts'
import { COMMAND_LINE } from './program.ts'

stretchSystemClock(process.env)
const { drain, now } = stopSignals()
now.addEventListener('abort', () => process.exit(EXIT.failed), { once: true })

const io: AgentIo = {
  input: process.stdin,
  output: process.stdout,
  errors: process.stderr,
  environment: process.env,
  signal: drain,
  now,
  setExitCode(code) {
    process.exitCode = code
  },
}

// A closed pipe (`head`, `less`) is not an error.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit(EXIT.done)
  throw error
})

// No top-level await, because the single executable is bundled as CommonJS.
void runCommandLine(COMMAND_LINE, io, process.argv.slice(2))
