import { reviseDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import type { ReplacedMachine } from '@muster/protocol/wire/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { replaceVia } from '../agents/change-via.ts'
import { addVia, type Via } from '../agents/with-agent.ts'
import { withCluster } from '../agents/with-cluster.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliWorld } from '../world.ts'

interface ReplaceOptions {
  readonly oldIsGone?: true
  readonly to?: string
  readonly via?: Via
}

/** `muster cluster replace` */
export function addClusterReplace(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('replace'))
    .description('replace the one machine of a service whose cloud cannot be asked any more')
    .argument('<cluster>', 'name or id')
    .argument('<service>', 'such as head')
    .option('--old-is-gone', 'confirm that the old machine will never run again')
    .option('--to <cloud>', 'where the next one starts')
  command.action((cluster: string, service: string, options: ReplaceOptions) =>
    host.run(command, (world) => replace(world, cluster, service, options)),
  )
}

async function replace(
  world: CliWorld,
  cluster: string,
  service: string,
  { oldIsGone, to, via }: ReplaceOptions,
): Promise<ExitCode> {
  const { terminal, signal } = world
  if (oldIsGone !== true) {
    throw new CliError('usage', `Nobody can say here whether the old ${service} still runs`, {
      hint: 'Make sure that it never will: two of them would be two queues. Then add --old-is-gone.',
    })
  }
  const replaced: ReplacedMachine = { service, ...(to === undefined ? {} : { cloud: to }) }
  const { name, revision, machines } = await withCluster(world, cluster, via, {
    agent: async (agent) => ({ name: agent.view.name, ...(await replaceVia(agent, replaced)) }),
    coordinator: async (api, { id, name }) => ({
      name,
      ...(await reviseDeployment(api, id, () => ({ replaced }), { signal })),
    }),
  })
  const cloud = machines.find((one) => one.service === service && one.count > 0)?.cloud ?? ''
  terminal.print(`${service} of ${name} starts in ${cloud}. If the old one is found after all, it is ended.`)
  terminal.printJson({ cluster: name, revision, service, cloud })
  return EXIT.done
}
