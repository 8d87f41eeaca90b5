import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { findVersion, parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster context clone` */
export function addContextClone(parent: Command, host: CommandHost): void {
  const command = parent
    .command('clone')
    .description('Copy a version to a new context; a sealed context keeps its passphrase')
    .argument('<context>', 'NAME or NAME@VERSION; OWNER/NAME for a context shared with you')
    .argument('<new-name>', 'Name of the new context')
  command.action((name: string, target: string) => host.run(command, (deps) => clone(deps, name, target)))
}

async function clone(deps: CliDeps, name: string, target: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const { name: newName, owner } = parseContextName(target)
  if (owner !== undefined)
    throw new CliError('usage', 'The new name cannot include an owner', {
      hint: 'The copy always belongs to you. Remove the "OWNER/" prefix from the new name.',
    })
  const source = await findVersion(deps, api, parseContextName(name))
  const note = `from ${source.contextName}@${source.version}`
  const { format, body } = source
  const created = await api.contexts.create(
    { name: newName, description: '', note, format, body },
    { signal: deps.signal },
  )
  deps.terminal.print(`Created ${printable(created.value.name)}@1 from ${printable(name)}.`)
  deps.terminal.printJson({ context: created.value, isNew: true })
  return EXIT.done
}
