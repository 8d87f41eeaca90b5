import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openCluster } from '../../clusters/cluster-control.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster cluster pause` */
export function addClusterPause(parent: Command, host: CommandHost): void {
  const command = parent
    .command('pause')
    .description('Stop launching machines; running machines finish their jobs')
    .argument('<cluster>', 'Cluster name or ID')
  command.action((reference: string) => host.run(command, (deps) => setPaused(deps, reference, true)))
}

/** `muster cluster resume` */
export function addClusterResume(parent: Command, host: CommandHost): void {
  const command = parent
    .command('resume')
    .description('Resume launching machines')
    .argument('<cluster>', 'Cluster name or ID')
  command.action((reference: string) => host.run(command, (deps) => setPaused(deps, reference, false)))
}

async function setPaused(deps: CliDeps, reference: string, isPaused: boolean): Promise<ExitCode> {
  const { terminal } = deps
  const { cluster, revise } = await openCluster(deps, reference)
  const { name } = cluster
  const { revision } = await revise(() => ({ isPaused }))
  terminal.print(
    isPaused
      ? `Paused ${name}. No new machines will launch. Running machines stay, and idle workers are removed.`
      : `Resumed ${name}. Machines will launch as needed.`,
  )
  terminal.printJson({ cluster: name, revision, isPaused })
  return EXIT.done
}
