import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { addVia, type Via } from '../../clusters/control/connect-agent.ts'
import { withClusterControl } from '../../clusters/control/select-control.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster cluster pause` */
export function addClusterPause(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('pause'))
    .description('Stop launching machines; running machines finish their jobs')
    .argument('<cluster>', 'Cluster name or ID')
  command.action((reference: string, { via }: { readonly via?: Via }) =>
    host.run(command, (deps) => setPaused(deps, reference, via, true)),
  )
}

/** `muster cluster unpause` */
export function addClusterUnpause(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('unpause'))
    .description('Resume launching machines')
    .argument('<cluster>', 'Cluster name or ID')
  command.action((reference: string, { via }: { readonly via?: Via }) =>
    host.run(command, (deps) => setPaused(deps, reference, via, false)),
  )
}

async function setPaused(deps: CliDeps, reference: string, via: Via | undefined, isPaused: boolean): Promise<ExitCode> {
  const { terminal } = deps
  const { name, revision } = await withClusterControl(deps, reference, via, async ({ cluster, revise }) => ({
    name: cluster.name,
    ...(await revise(() => ({ isPaused }))),
  }))
  terminal.print(
    isPaused
      ? `Paused ${name}. No new machines will launch. Running machines stay, and idle workers are removed.`
      : `Unpaused ${name}. Machines will launch as needed.`,
  )
  terminal.printJson({ cluster: name, revision, isPaused })
  return EXIT.done
}
