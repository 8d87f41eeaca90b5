import { shorten } from '@muster/protocol/encoding/printable.ts'
import { MAX_MOVE_REASON } from '@muster/protocol/wire/assignments.ts'
import type { CommandIo } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, Option } from 'commander'
import { askAgent } from '../control/ask-agent.ts'
import { type AskOptions, agentPlaceOf, withAskOptions } from './ask-options.ts'
import { runCommand } from './command-error.ts'
import { moveLines } from './move-words.ts'
import { showMessages } from './show-messages.ts'

interface MoveFlags extends AskOptions {
  readonly reason?: string
  readonly cancel?: boolean
}

const HELP = `
The worker goes on until others can take over, in another cloud if one has room. Then it finishes its jobs and is deleted.
Asking again changes nothing, so a health check may do it each time that it fails.
Prints the answer of the cloud agent; "muster-agent status" shows the later ones. Exit code 1: the request is refused.

Example:
  muster-agent move --reason "disk errors on /dev/vda"`

/** Adds `move`: this worker asks its cluster to be replaced. */
export function registerMove(program: Command, io: CommandIo): void {
  withAskOptions(program.command('move').description('ask the cluster to replace this worker by another one'))
    .option('--reason <text>', `why, for the events of the cluster; cut at ${MAX_MOVE_REASON} characters`)
    .addOption(new Option('--cancel', 'withdraw the request').conflicts('reason'))
    .addHelpText('after', HELP)
    .action((flags: MoveFlags) => runCommand(io, flags.json === true, () => move(io, flags)))
}

async function move(io: CommandIo, flags: MoveFlags) {
  const { reason, cancel } = flags
  const wish = reason === undefined ? {} : { reason: shorten(reason, MAX_MOVE_REASON) }
  const question = { ask: 'move', wish: cancel === true ? null : wish } as const
  const message = await showMessages(io, flags, askAgent(await agentPlaceOf(io, flags), question, io.signal), moveLines)
  return message?.move?.answer?.state === 'refused' ? EXIT.failed : EXIT.done
}
