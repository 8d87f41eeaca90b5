import { type CommandIo, printJson } from '@muster/runtime/commands/command-io.ts'
import type { QueryOptions } from './query-options.ts'
import { openWatchScreen } from './watch-screen.ts'

/**
 * Prints the agent's response as text or JSON. With `--watch`, it redraws the screen or prints one JSON line per
 * message, and an interrupt is not a failure.
 * @returns the last message; undefined if stopped before the first
 */
export async function showMessages<M extends object>(
  io: CommandIo,
  options: QueryOptions,
  messages: AsyncIterable<M>,
  linesOf: (message: M) => readonly string[],
): Promise<M | undefined> {
  const screen = options.watch === true && options.json !== true ? openWatchScreen(io) : undefined
  let last: M | undefined
  try {
    for await (const message of messages) {
      last = message
      if (screen !== undefined) screen.show(linesOf(message))
      else if (options.watch === true) io.output.write(`${JSON.stringify(message)}\n`)
      else if (options.json === true) printJson(io, message)
      else for (const line of linesOf(message)) io.output.write(`${line}\n`)
    }
  } catch (error) {
    if (options.watch !== true || !io.signal.aborted) throw error
  } finally {
    screen?.close()
  }
  return last
}
