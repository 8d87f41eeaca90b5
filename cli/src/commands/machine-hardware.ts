import { printable } from '@muster/protocol/encoding/printable.ts'
import { hardwareFacts } from '@muster/protocol/format/hardware.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../command-host.ts'
import { findMachine } from '../machine.ts'
import { openOwnerClient, speakWith } from '../owner-client.ts'
import { openServer } from '../server.ts'
import { formatFields } from '../table.ts'
import type { CliWorld } from '../world.ts'

/** `muster machine hardware` */
export function addMachineHardware(parent: Command, host: CommandHost): void {
  const command = parent
    .command('hardware')
    .description('show what a machine is made of: processor, disks, graphics, network cards')
    .argument('<machine>', 'name or id')
    .addHelpText('after', '\nThe machine itself tells this, so it must be online. The coordinator cannot read it.')
  command.action((wanted: string) => host.run(command, (world) => showHardware(world, wanted)))
}

async function showHardware(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const client = await openOwnerClient(world, api)
  const machine = await findMachine(world, api, wanted)
  const { hardware } = await speakWith(world, client, machine).look(['hardware'])
  if (hardware === undefined) world.terminal.print(`${printable(machine.name)} could not tell.`)
  else {
    const fields = hardwareFacts(hardware).flatMap(({ label, lines }) =>
      lines.map((line, index) => [index === 0 ? label.toLowerCase() : '', line] as const),
    )
    world.terminal.print(formatFields(world.terminal, fields))
  }
  world.terminal.printJson({ machineId: machine.id, name: machine.name, hardware })
  return EXIT.done
}
