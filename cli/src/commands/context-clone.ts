import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { findVersion, parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'

/** `muster context clone` */
export function addContextClone(parent: Command, host: CommandHost): void {
  const command = parent
    .command('clone')
    .description('copy a version into a new context; a sealed one keeps its passphrase')
    .argument('<context>', 'NAME, or NAME@VERSION; OWNER/NAME when it is shared with you')
    .argument('<new-name>', 'name of the new context')
  command.action((name: string, target: string) => host.run(command, (world) => clone(world, name, target)))
}

async function clone(world: CliWorld, name: string, target: string): Promise<ExitCode> {
  const api = await openServer(world)
  const { name: newName, owner } = parseContextName(target)
  if (owner !== undefined) throw new CliError('usage', 'The copy is yours', { hint: 'Give its name alone.' })
  const source = await findVersion(world, api, parseContextName(name))
  const note = `from ${source.contextName}@${source.version}`
  const { format, body } = source
  const created = await api.contexts.create(
    { name: newName, description: '', note, format, body, origin: { id: source.contextId, version: source.version } },
    { signal: world.signal },
  )
  world.terminal.print(`Created ${printable(created.value.name)}@1 from ${printable(name)}.`)
  world.terminal.printJson({ context: created.value, isNew: true })
  return EXIT.done
}
