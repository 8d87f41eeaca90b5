import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { decodeConfigBytes } from '@muster/runtime/config/config.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { stopSignals } from '@muster/runtime/lifecycle/signals.ts'
import { stretchSystemClock } from '@muster/runtime/time/clock.ts'
import { type Command, CommanderError } from 'commander'
import { createCommands } from './commands.ts'
import { exitCodeOf } from './exit-code.ts'
import { formatFailure } from './format-failure.ts'

/** This file's folder. The single executable unpacks its files in the same layout as a checkout. */
const here = dirname(fileURLToPath(import.meta.url))
stretchSystemClock(process.env)
const { drain, now } = stopSignals()
now.addEventListener('abort', () => process.exit(EXIT.failed))
let exitCode: ExitCode = EXIT.done

const program = createCommands(
  {
    facts: {
      databaseUrl: process.env['DATABASE_URL'],
      meshKeyFile: process.env['MUSTER_MESH_KEY_FILE'],
      isRoot: process.getuid?.() === 0,
      folder: process.cwd(),
      builtPages: join(here, '..', 'web', 'dist'),
      readyTexts: join(here, '..', '..'),
    },
    signal: drain,
    print: (line) => process.stdout.write(`${line}\n`),
    readInput: async () =>
      process.stdin.isTTY ? '' : decodeConfigBytes(await buffer(process.stdin), 'Standard input'),
  },
  (code) => {
    exitCode = code
  },
)

// The single executable is CommonJS, which has no top-level await.
void run()

async function run(): Promise<void> {
  try {
    await throwInsteadOfExit(program).parseAsync(process.argv)
  } catch (error) {
    exitCode = exitCodeOf(error)
    // Commander has already printed its own errors.
    if (!(error instanceof CommanderError)) report(error)
  }
  process.exitCode = exitCode
}

function throwInsteadOfExit(command: Command): Command {
  for (const child of command.commands) throwInsteadOfExit(child)
  return command.exitOverride()
}

function report(error: unknown): void {
  const { message, hint } = formatFailure(error)
  process.stderr.write(`muster-coordinator: ${message}${hint === undefined ? '' : `\n${hint}`}\n`)
}
