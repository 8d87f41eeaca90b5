import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { findMachine } from '../../machines/find-machine.ts'

/** `muster machine rename` */
export function addMachineRename(parent: Command, host: CommandHost): void {
  const command = parent
    .command('rename')
    .description('Rename a machine in your list; its hostname does not change')
    .argument('<machine>', 'Machine name or ID')
    .argument('<new-name>', 'New name')
  command.action((reference: string, name: string) => host.run(command, (deps) => rename(deps, reference, name)))
}

async function rename(deps: CliDeps, reference: string, name: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const found = await findMachine(deps, api, reference)
  const { etag } = await api.machines.get(found.id, { signal: deps.signal })
  const { value: machine } = await api.machines.change(found.id, { name }, etag, { signal: deps.signal })
  deps.terminal.print(`Renamed ${printable(found.name)} to ${printable(machine.name)}.`)
  deps.terminal.printJson({ machine })
  return EXIT.done
}
