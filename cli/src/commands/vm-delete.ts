import { ApiError } from '@muster/protocol/api/api-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { stopVm } from '../vm/run-vm.ts'
import { findVm, removeVm, type Vm } from '../vm/vm-folder.ts'
import type { CliWorld } from '../world.ts'

/** `muster vm delete` */
export function addVmDelete(parent: Command, host: CommandHost): void {
  const command = parent
    .command('delete')
    .description('remove a virtual machine with its disk, and forget it at the coordinator')
    .argument('<name>')
    .option('-y, --yes', 'do not ask')
  command.action((name: string, { yes = false }: { readonly yes?: boolean }) =>
    host.run(command, (world) => remove(world, name, yes)),
  )
}

async function remove(world: CliWorld, name: string, isSure: boolean): Promise<ExitCode> {
  const vm = await findVm(world, name)
  const question = `Delete ${name}, with all that is on its disk?`
  if (!isSure && !(await world.terminal.confirm(question, world.signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  await stopVm(world, vm, true)
  const isForgotten = await forget(world, vm)
  await removeVm(vm)
  world.terminal.print(`${name} is gone.`)
  world.terminal.printJson({ name, isForgotten })
  return EXIT.done
}

/** Takes it out of the list of the account's machines. The coordinator may be away; then it says how to do that later. */
async function forget(world: CliWorld, { record: { name, server, machineId } }: Vm): Promise<boolean> {
  if (machineId === undefined || server === undefined) return true
  try {
    const api = await openServer({ ...world, server })
    await api.machines.forget(machineId, { signal: world.signal })
    return true
  } catch (error) {
    if (error instanceof ApiError && error.code === 'not-found') return true
    if (!(error instanceof ApiError || error instanceof CliError)) throw error
    world.terminal.note(`It is still listed at ${server}: ${error.message}. Later: muster machine forget ${name}`)
    return false
  }
}
