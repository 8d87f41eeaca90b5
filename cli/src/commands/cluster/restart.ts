import { type PowerCommand, powerPatch } from '@muster/clusters/operations/power-machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { ClusterControl } from '../../clusters/cluster-control.ts'
import { openCluster } from '../../clusters/cluster-control.ts'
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
    help: `The machine stays off until you run "muster cluster start". Its disk may still cost money. Workers that are running
stay while their head is off, so scale them down first.`,
  },
  start: {
    description: 'Power on machines that you have stopped',
    progress: 'Starting',
    help: 'The machine rejoins its cluster with the files that it had.',
  },
}

/** `muster cluster restart`, `stop` and `start` */
export function addClusterPowerCommands(parent: Command, host: CommandHost): void {
  for (const name of ['restart', 'stop', 'start'] as const) {
    const { description, help } = COMMANDS[name]
    const command = parent
      .command(name)
      .description(description)
      .argument('<cluster>', 'Cluster name or ID')
      .argument('<machine...>', 'Machine names, such as head-0 or worker-cern-3')
      .addHelpText('after', `\nExample:\n  muster cluster ${name} analysis head-0\n\n${help}`)
    command.action((reference: string, machines: readonly string[]) =>
      host.run(command, async (deps) => run(deps, await openCluster(deps, reference), name, machines)),
    )
  }
}

async function run(
  { terminal, clock }: CliDeps,
  control: ClusterControl,
  command: PowerCommand,
  machines: readonly string[],
): Promise<ExitCode> {
  const { name } = control.cluster
  const { definition } = await control.deployed()
  const { revision } = await control.revise((current) =>
    powerPatch(current, definition, { command, machines, now: clock.now() }),
  )
  terminal.print(
    `${COMMANDS[command].progress} ${machines.join(', ')}. Check progress with "muster cluster show ${name}".`,
  )
  terminal.printJson({ cluster: name, revision, machines, command })
  return EXIT.done
}
