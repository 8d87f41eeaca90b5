import { type PowerCommand, powerPatch } from '@muster/clusters/operations/power-machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import {
  addCloudOwnerOptions,
  type CloudOwnerOptions,
  changeAsCloudOwner,
  isForCloud,
} from '../../clouds/cloud-machines.ts'
import { type AddressedMachines, MACHINE_ADDRESS, openMachines } from '../../clusters/machine-address.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

const COMMANDS: Readonly<Record<PowerCommand, { description: string; progress: string; help: string }>> = {
  restart: {
    description: 'Reboot machines through their cloud, keeping their disks',
    progress: 'Restarting',
    help: `This also works if the machine hangs or is in the cloud's error state, and starts it if it is off. Whatever runs on
the machine is interrupted.`,
  },
  stop: {
    description: 'Power off machines of fixed services, keeping their disks',
    progress: 'Stopping',
    help: `The machine stays off until you run "muster machine start". Its disk may still cost money. Workers that are running
stay while their head is off, so scale them down first.`,
  },
  start: {
    description: 'Power on machines that you have stopped, or that sleep',
    progress: 'Starting',
    help: 'The machine rejoins its cluster with the files that it had.',
  },
}

/** `muster machine restart`, `stop` and `start` */
export function addMachinePowerCommands(parent: Command, host: CommandHost): void {
  for (const name of ['restart', 'stop', 'start'] as const) {
    const { description, help } = COMMANDS[name]
    const command = parent
      .command(name)
      .description(description)
      .argument(name === 'restart' ? '<machine...>' : '[machine...]', MACHINE_ADDRESS)
      .addHelpText('after', `\nExample:\n  muster machine ${name} lab/head-0\n\n${help}`)
    if (name === 'stop') command.option('-y, --yes', 'With --cloud: skip the confirmation prompt')
    if (name !== 'restart') addCloudOwnerOptions(command)
    command.action((addresses: readonly string[], options: CloudOwnerOptions) =>
      host.run(command, async (deps) =>
        name !== 'restart' && isForCloud(options)
          ? changeAsCloudOwner(deps, name, addresses, options)
          : run(deps, name, await openMachines(deps, addresses)),
      ),
    )
  }
}

async function run(
  { terminal, clock }: CliDeps,
  command: PowerCommand,
  { control, machines }: AddressedMachines,
): Promise<ExitCode> {
  const { name } = control.cluster
  const { definition } = await control.deployed()
  const { revision } = await control.revise((current) =>
    powerPatch(current, definition, { command, machines, now: clock.now() }),
  )
  terminal.print(`${COMMANDS[command].progress} ${machines.join(', ')}. Check progress with "muster status ${name}".`)
  terminal.printJson({ cluster: name, revision, machines, command })
  return EXIT.done
}
