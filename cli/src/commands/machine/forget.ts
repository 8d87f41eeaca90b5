import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { findMachine } from '../../machines/find-machine.ts'

interface ForgetOptions {
  readonly yes?: boolean
}

/** `muster machine forget` */
export function addMachineForget(parent: Command, host: CommandHost): void {
  const command = parent
    .command('forget')
    .description('Remove a machine from your account; it keeps its configuration but stops reporting')
    .argument('<machine>', 'Machine name or ID')
    .option('-y, --yes', 'Skip the confirmation prompt')
  command.action((reference: string, options: ForgetOptions) =>
    host.run(command, (deps) => forget(deps, reference, options)),
  )
}

async function forget(deps: CliDeps, reference: string, options: ForgetOptions): Promise<ExitCode> {
  const api = await openServer(deps)
  const machine = await findMachine(deps, api, reference)
  const prompt = `Forget ${printable(machine.name)} (${machine.id})?`
  if (options.yes !== true && !(await deps.terminal.confirm(prompt, deps.signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  await api.machines.forget(machine.id, { signal: deps.signal })
  deps.terminal.print(`Removed ${printable(machine.name)} from your account.`)
  deps.terminal.printJson({ machineId: machine.id, isForgotten: true })
  return EXIT.done
}
