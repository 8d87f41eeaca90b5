import { ApiError } from '@muster/protocol/api/api-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { stopVm } from '../../vm/run-vm.ts'
import { findVm, removeVm, type Vm } from '../../vm/vm-folder.ts'

/** `muster vm delete` */
export function addVmDelete(parent: Command, host: CommandHost): void {
  const command = parent
    .command('delete')
    .description('Delete a local VM and its disk, and remove it from your account')
    .argument('<name>', 'VM name')
    .option('-y, --yes', 'Skip the confirmation prompt')
  command.action((name: string, { yes = false }: { readonly yes?: boolean }) =>
    host.run(command, (deps) => remove(deps, name, yes)),
  )
}

async function remove(deps: CliDeps, name: string, isSure: boolean): Promise<ExitCode> {
  const vm = await findVm(deps, name)
  const prompt = `Delete ${name} and everything on its disk?`
  if (!isSure && !(await deps.terminal.confirm(prompt, deps.signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  await stopVm(deps, vm, true)
  const isForgotten = await forget(deps, vm)
  await removeVm(vm)
  deps.terminal.print(`Deleted ${name}.`)
  deps.terminal.printJson({ name, isForgotten })
  return EXIT.done
}

/** Removes the VM from the account's machines. If that fails, prints how to do it later. */
async function forget(deps: CliDeps, { record: { name, server, machineId } }: Vm): Promise<boolean> {
  if (machineId === undefined || server === undefined) return true
  try {
    const api = await openServer({ ...deps, server })
    await api.machines.forget(machineId, { signal: deps.signal })
    return true
  } catch (error) {
    if (error instanceof ApiError && error.code === 'not-found') return true
    if (!(error instanceof ApiError || error instanceof CliError)) throw error
    deps.terminal.note(
      `The machine is still listed at ${server}: ${error.message}. Remove it later with: muster machine forget ${name}`,
    )
    return false
  }
}
