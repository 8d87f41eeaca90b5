import { printable } from '@muster/protocol/encoding/printable.ts'
import { requestPin } from '@muster/protocol/orders/request-pin.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../command-host.ts'
import { findMachine } from '../machine.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'

/** `muster machine pin` */
export function addMachinePin(parent: Command, host: CommandHost): void {
  const command = parent
    .command('pin')
    .description('show a PIN on the console of a machine that does not obey this command line')
    .argument('<machine>', 'name or id')
    .addHelpText('after', '\nFor machines without a context. On others, run as root: muster-agent pair --add')
  command.action((wanted: string) => host.run(command, (world) => showPin(world, wanted)))
}

async function showPin(world: CliWorld, wanted: string): Promise<ExitCode> {
  const { terminal } = world
  const api = await openServer(world)
  const machine = await findMachine(world, api, wanted)
  await requestPin(api, machine.id, world)
  terminal.print(
    `The console of ${printable(machine.name)} shows a PIN now. Type it here:\n\n  muster pair PIN --context NAME`,
  )
  terminal.printJson({ machineId: machine.id, name: machine.name })
  return EXIT.done
}
