import { shorten } from '@muster/protocol/encoding/printable.ts'
import { MAX_MOVE_REASON } from '@muster/protocol/wire/clusters/assignments.ts'
import type { CommandIo } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, Option } from 'commander'
import { requestAgent } from '../../control/control-client.ts'
import { runCommand } from '../command-error.ts'
import { moveLines } from './format-move.ts'
import { locateAgent, type QueryOptions, withQueryOptions } from './query-options.ts'
import { showMessages } from './show-messages.ts'

interface MoveFlags extends QueryOptions {
  readonly reason?: string
  readonly cancel?: boolean
}

const HELP = `
The worker keeps running until others can take over, in another cloud if one has capacity. It then finishes its jobs
and is deleted. Repeating the request has no effect, so a health check can run this command on every failure.

Prints the cloud agent's response; "muster-agent status" shows later updates. Exit code 1: the request was refused.

Example:
  muster-agent move --reason "disk errors on /dev/vda"`

/** Registers `move`, which requests that the cluster replace this worker. */
export function registerMove(program: Command, io: CommandIo): void {
  withQueryOptions(program.command('move').description('request that the cluster replace this worker'))
    .option('--reason <text>', `reason to record in the cluster's events; truncated to ${MAX_MOVE_REASON} characters`)
    .addOption(new Option('--cancel', 'withdraw the request').conflicts('reason'))
    .addHelpText('after', HELP)
    .action((flags: MoveFlags) => runCommand(io, flags.json === true, () => move(io, flags)))
}

async function move(io: CommandIo, flags: MoveFlags) {
  const { reason, cancel } = flags
  const move = reason === undefined ? {} : { reason: shorten(reason, MAX_MOVE_REASON) }
  const request = { command: 'move', move: cancel === true ? null : move } as const
  const message = await showMessages(
    io,
    flags,
    requestAgent(await locateAgent(io, flags), request, io.signal),
    moveLines,
  )
  return message?.move?.status?.state === 'refused' ? EXIT.failed : EXIT.done
}
