import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { findContext, parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'

interface DeleteOptions {
  readonly yes?: boolean
}

/** `muster context delete` */
export function addContextDelete(parent: Command, host: CommandHost): void {
  const command = parent
    .command('delete')
    .description('delete a context of yours with all its versions')
    .argument('<context>', 'its name')
    .option('-y, --yes', 'do not ask')
  command.action((name: string, options: DeleteOptions) => host.run(command, (world) => remove(world, name, options)))
}

async function remove(world: CliWorld, input: string, { yes }: DeleteOptions): Promise<ExitCode> {
  const wanted = parseContextName(input)
  if (wanted.version !== undefined) {
    throw new CliError('usage', 'A single version cannot be deleted', { hint: `To delete all: ${wanted.name}` })
  }
  const api = await openServer(world)
  const { signal } = world
  const { id, name, latest } = await findContext(world, api, wanted)
  const question = `Delete ${printable(name)} with its versions up to ${latest.version}? This cannot be undone.`
  if (yes !== true && !(await world.terminal.confirm(question, signal))) {
    throw new CliError('declined', 'Nothing was deleted')
  }
  const { etag } = await api.contexts.get(id, { signal })
  await api.contexts.remove(id, etag, { signal })
  world.terminal.print(`${printable(name)} is deleted.`)
  world.terminal.printJson({ contextId: id, name, isDeleted: true })
  return EXIT.done
}
