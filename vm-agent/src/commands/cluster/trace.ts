import { shortPeer } from '@muster/clusters/definition/slots.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { type CommandIo, print, warn } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { requestAgent } from '../../control/control-client.ts'
import type { TraceLine } from '../../control/messages.ts'
import { runCommand } from '../command-error.ts'
import { locateAgent, type QueryOptions, withQueryOptions } from './query-options.ts'

const EVENT_WIDTH = 12
const PEER_WIDTH = 9
const HELP = `
The agent keeps the last few hundred entries. They are listed oldest first, in UTC. --json prints one per line.

Exit codes: 0 success, 69 the agent is not running or not in a cluster, 75 the agent is starting, busy or a
different version, 77 permission denied.`

interface TraceFlags extends QueryOptions {
  readonly follow?: boolean
}

/** Registers `trace`, which lists the mesh events that this machine has seen. */
export function registerTrace(program: Command, io: CommandIo): void {
  withQueryOptions(program.command('trace').description('list recent cluster events seen by this machine'))
    .option('--follow', 'keep printing new events')
    .addHelpText('after', HELP)
    .action((flags: TraceFlags) => runCommand(io, flags.json === true, () => trace(io, flags)))
}

async function trace(io: CommandIo, flags: TraceFlags) {
  const request = { command: 'trace', follow: flags.follow === true ? 'changes' : 'no' } as const
  const messages = requestAgent(await locateAgent(io, flags), request, io.signal)
  try {
    for await (const { entries, cluster } of messages) {
      if (entries.length === 0 && flags.json !== true) warn(io, `No events in cluster ${cluster} yet.`)
      for (const entry of entries) print(io, flags.json === true ? JSON.stringify(entry) : lineOf(entry))
    }
  } catch (error) {
    // Interrupting --follow is not a failure.
    if (flags.follow !== true || !io.signal.aborted) throw error
  }
  return EXIT.done
}

function lineOf({ at, event, peer, text }: TraceLine): string {
  const who = peer === undefined ? '-' : shortPeer(peer)
  return `${at}  ${printable(event).padEnd(EVENT_WIDTH)}  ${printable(who).padEnd(PEER_WIDTH)}  ${printable(text)}`.trimEnd()
}
