import type { ReplacedMachine } from '@muster/protocol/wire/clusters/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../../cli-error.ts'
import { addVia, type Via } from '../../clusters/control/connect-agent.ts'
import { withClusterControl } from '../../clusters/control/select-control.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

interface ReplaceOptions {
  readonly oldIsGone?: true
  readonly to?: string
  readonly via?: Via
}

/** `muster cluster replace` */
export function addClusterReplace(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('replace'))
    .description('Replace a singleton machine, such as the head, whose cloud is unreachable')
    .argument('<cluster>', 'Cluster name or ID')
    .argument('<service>', 'Service name, such as head')
    .option('--old-is-gone', 'Confirm that the old machine will never run again')
    .option('--to <cloud>', 'Cloud to launch the replacement in')
  command.action((cluster: string, service: string, options: ReplaceOptions) =>
    host.run(command, (deps) => replace(deps, cluster, service, options)),
  )
}

async function replace(
  deps: CliDeps,
  cluster: string,
  service: string,
  { oldIsGone, to, via }: ReplaceOptions,
): Promise<ExitCode> {
  const { terminal } = deps
  if (oldIsGone !== true) {
    throw new CliError('usage', `Cannot verify that the old ${service} has stopped`, {
      hint: 'Make sure that the old machine will never run again: two running at once would split the queue. Then add --old-is-gone.',
    })
  }
  const replaced: ReplacedMachine = { service, ...(to === undefined ? {} : { cloud: to }) }
  const { name, revision, machines } = await withClusterControl(deps, cluster, via, async (control) => ({
    name: control.cluster.name,
    ...(await control.revise(() => ({ replaced }))),
  }))
  const cloud = machines.find((one) => one.service === service && one.count > 0)?.cloud ?? ''
  terminal.print(
    `Launching a new ${service} machine for the cluster ${name} in ${cloud}. If the old one reappears, it will be terminated.`,
  )
  terminal.printJson({ cluster: name, revision, service, cloud })
  return EXIT.done
}
