import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openCluster } from '../../clusters/cluster-control.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster cluster console` */
export function addClusterConsole(parent: Command, host: CommandHost): void {
  const command = parent
    .command('console')
    .description('Show recent console output of a cluster machine')
    .argument('<cluster>', 'Cluster name or ID')
    .argument('<machine>', 'Machine name, such as worker-cern-3')
  command.action((reference: string, machine: string) => host.run(command, (deps) => show(deps, reference, machine)))
}

async function show(deps: CliDeps, reference: string, machine: string): Promise<ExitCode> {
  const control = await openCluster(deps, reference)
  const text = await control.console(machine)
  deps.terminal.print(text)
  deps.terminal.printJson({ cluster: control.cluster.name, machine, console: text })
  return EXIT.done
}
