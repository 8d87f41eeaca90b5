import { reviseDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { pauseVia } from '../agents/change-via.ts'
import { addVia, type Via } from '../agents/with-agent.ts'
import { withCluster } from '../agents/with-cluster.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliWorld } from '../world.ts'

/** `muster cluster pause` */
export function addClusterPause(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('pause'))
    .description('start no more machines; those that run finish their jobs')
    .argument('<cluster>', 'name or id')
  command.action((wanted: string, { via }: { readonly via?: Via }) =>
    host.run(command, (world) => setPaused(world, wanted, via, true)),
  )
}

/** `muster cluster unpause` */
export function addClusterUnpause(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('unpause'))
    .description('start machines again as they are needed')
    .argument('<cluster>', 'name or id')
  command.action((wanted: string, { via }: { readonly via?: Via }) =>
    host.run(command, (world) => setPaused(world, wanted, via, false)),
  )
}

async function setPaused(world: CliWorld, wanted: string, via: Via | undefined, isPaused: boolean): Promise<ExitCode> {
  const { terminal, signal } = world
  const { name, revision } = await withCluster(world, wanted, via, {
    agent: async (agent) => ({ name: agent.view.name, ...(await pauseVia(agent, isPaused)) }),
    coordinator: async (api, { id, name }) => ({
      name,
      ...(await reviseDeployment(api, id, () => ({ isPaused }), { signal })),
    }),
  })
  terminal.print(
    isPaused
      ? `No machine is started for ${name} any more. Those that run stay; workers without a job leave.`
      : `Machines of ${name} are started again as they are needed.`,
  )
  terminal.printJson({ cluster: name, revision, isPaused })
  return EXIT.done
}
