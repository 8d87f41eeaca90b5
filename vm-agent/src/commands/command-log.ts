import { type CommandIo, warn } from '@muster/runtime/commands/command-io.ts'
import type { Log, LogFields } from '@muster/runtime/logging/log.ts'

/** Creates the log for an interactive command: warnings and errors go to standard error, and the rest is dropped. */
export function createCommandLog(io: CommandIo): Log {
  const log: Log = {
    debug: () => undefined,
    info: () => undefined,
    warn: (fields, message) => warn(io, `warning${codeOf(fields)}: ${message}`),
    error: (fields, message) => warn(io, `error${codeOf(fields)}: ${message}`),
    child: () => log,
  }
  return log
}

/** Only the code is shown; the other fields are meant for machines. */
function codeOf({ code }: LogFields): string {
  return typeof code === 'string' ? `[${code}]` : ''
}
