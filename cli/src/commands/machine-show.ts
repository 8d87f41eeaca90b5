import { shellWord } from '@muster/contexts/bootstrap/shell-quote.ts'
import { readableContext } from '@muster/contexts/context/readable-contexts.ts'
import { noticeLines } from '@muster/contexts/market/notice-words.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import type { Context } from '@muster/protocol/wire/contexts.ts'
import { interruptedApply, interruptedWords } from '@muster/protocol/wire/interrupted-apply.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { newerVersion } from '@muster/protocol/wire/newer-version.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { waitsForValues } from '@muster/protocol/wire/unfilled-apply.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import type { CommandHost } from '../command-host.ts'
import { describeContext, findMachine } from '../machine.ts'
import { openServer } from '../server.ts'
import { formatFields } from '../table.ts'
import type { CliWorld } from '../world.ts'

/** `muster machine show` */
export function addMachineShow(parent: Command, host: CommandHost): void {
  const command = parent
    .command('show')
    .description('show what a machine has reported')
    .argument('<machine>', 'name or id')
  command.action((wanted: string) => host.run(command, (world) => show(world, wanted)))
}

async function show(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const machine = await findMachine(world, api, wanted)
  const { status } = machine
  const id = status.context?.id
  const context = id === undefined ? undefined : await readableContext(api, id, { signal: world.signal })
  const newer = newerVersion(machine, context && [context])
  world.terminal.print(
    formatFields(world.terminal, [
      ['name', machine.name],
      ['id', machine.id],
      ['owner', machine.owner],
      ['access', describeAccess(machine)],
      ['state', machine.isOnline ? status.state : `silent, was ${status.state}`],
      ['context', describeContext(machine) || 'none'],
      ['new version', newer === undefined ? undefined : `${newer}: ${applyCommand(machine, context)}`],
      ...noticeLines(machine.notice),
      ['last apply', describeApply(world, machine, context)],
      ['hostname', status.hostname],
      ['addresses', status.addresses.join(', ') || undefined],
      ['agent', status.agentVersion],
      ['paired', timeAgo(world, machine.pairedAt)],
      ['last seen', timeAgo(world, machine.lastSeenAt)],
    ]),
  )
  world.terminal.printJson({ machine, newerVersion: newer, deprecation: machine.notice?.deprecation })
  return EXIT.done
}

/** What became of the wish to apply contexts to the machine of somebody else. */
function describeAccess({ accessRequest, owner = '', name }: Machine): string | undefined {
  if (accessRequest === undefined) return undefined
  if (accessRequest === 'waiting') return `${owner} sees that you wait to be let in`
  return `${owner} has said no. You may ask again: muster machine ask ${shellWord(referenceOf({ owner, name }))}`
}

/** The command that gives a machine the latest version of its context. */
function applyCommand(machine: Machine, context: Context | undefined): string {
  const wanted = context === undefined ? (machine.status.context?.name ?? 'CONTEXT') : referenceOf(context)
  return `muster machine apply ${shellWord(referenceOf(machine))} ${shellWord(wanted)}`
}

function describeApply(world: CliWorld, machine: Machine, context: Context | undefined): string | undefined {
  const { status } = machine
  if (status.progress !== undefined) return `${status.progress.done} of ${status.progress.total} steps done`
  const last = status.lastApply
  if (last === undefined) return undefined
  const interrupted = interruptedApply(last)
  if (interrupted !== undefined) {
    const { startedAt, takenBackAt } = interrupted
    const begun = startedAt === undefined ? '' : `begun ${timeWords(startedAt)}, `
    return `${last.outcome}: ${interruptedWords(interrupted)} (${begun}next start ${timeWords(takenBackAt)})`
  }
  if (waitsForValues(last)) {
    return `refused, since the context asks for a value. Fill it in: ${applyCommand(machine, context)}`
  }
  const seconds = (last.durationMs / 1000).toFixed(1)
  const code = last.errorCode === undefined ? '' : ` (${last.errorCode})`
  const rest = last.notDone === 0 ? '' : `, ${last.notDone} not done`
  return `${last.outcome}${code}: ${countWords(last.changes, 'change')}${rest}, ${countWords(last.warnings, 'warning')}, ${seconds} s, ${timeAgo(world, last.finishedAt)}`
}
