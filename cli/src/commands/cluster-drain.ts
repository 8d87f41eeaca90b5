import { type DrainWish, drainMachines, findMachine } from '@muster/clusters/operations/drain-machines.ts'
import type { Deployment } from '@muster/protocol/wire/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { drainVia } from '../agents/change-via.ts'
import { addVia, type Via } from '../agents/with-agent.ts'
import { withCluster } from '../agents/with-cluster.ts'
import { isAbort } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliWorld } from '../world.ts'

const MACHINES = 'SERVICE-NUMBER, such as worker-3; with @CLOUD where several clouds have one'
const EXAMPLES = `
Examples:
  muster cluster drain analysis worker-3 --wait      until nothing runs there any more
  muster cluster drain analysis worker-0@cern worker-1@cern

The machine takes no new work, ends what runs, and stays, also when it is switched off. No other one is started for it. It
works again after "muster cluster resume". When fewer machines are wanted, drained ones go first.`

/** Between two looks of `--wait`. */
const LOOK_MS = 2000

interface DrainFlags {
  readonly wait?: boolean
  readonly via?: Via
}

/** `muster cluster drain` */
export function addClusterDrain(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('drain'))
    .description('give machines no new work, for example to repair them; they stay')
    .argument('<cluster>', 'name or id')
    .argument('<service-number...>', MACHINES)
    .option('-w, --wait', 'stay until nothing runs there any more')
    .addHelpText('after', EXAMPLES)
  command.action((wanted: string, machines: readonly string[], { wait, via }: DrainFlags) =>
    host.run(command, (world) =>
      withDrained(world, wanted, via, (cluster) => drain(world, cluster, machines, wait === true)),
    ),
  )
}

/** `muster cluster resume` */
export function addClusterResume(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('resume'))
    .description('give drained machines work again')
    .argument('<cluster>', 'name or id')
    .argument('<service-number...>', MACHINES)
  command.action((wanted: string, machines: readonly string[], { via }: DrainFlags) =>
    host.run(command, (world) => withDrained(world, wanted, via, (cluster) => resume(world, cluster, machines))),
  )
}

/** A cluster at the coordinator, or as one of its cloud agents knows it. */
interface DrainedCluster {
  readonly name: string
  change(wish: DrainWish): Promise<Deployment>
  look(): Promise<Deployment>
}

function withDrained(
  world: CliWorld,
  wanted: string,
  via: Via | undefined,
  work: (cluster: DrainedCluster) => Promise<ExitCode>,
): Promise<ExitCode> {
  const options = { signal: world.signal }
  return withCluster(world, wanted, via, {
    agent: (agent) =>
      work({
        name: agent.view.name,
        change: (wish) => drainVia(agent, wish),
        look: async () => (await agent.client.show()).deployment,
      }),
    coordinator: (api, { id, name }) =>
      work({
        name,
        change: (wish) => drainMachines(api, id, wish, options),
        look: () => api.clusters.deployment(id, options),
      }),
  })
}

async function resume(
  { terminal }: CliWorld,
  { name, change }: DrainedCluster,
  machines: readonly string[],
): Promise<ExitCode> {
  const { revision } = await change({ machines, isDrained: false })
  terminal.print(`${machines.join(', ')}: ${machines.length === 1 ? 'takes' : 'take'} work again.`)
  terminal.printJson({ cluster: name, revision, machines, isDrained: false })
  return EXIT.done
}

async function drain(
  world: CliWorld,
  cluster: DrainedCluster,
  machines: readonly string[],
  isWaiting: boolean,
): Promise<ExitCode> {
  const { terminal } = world
  const { name } = cluster
  const { revision } = await cluster.change({ machines, isDrained: true })
  if (isWaiting) await untilEmpty(world, cluster, machines)
  else terminal.print(`${machines.join(', ')}: no new work. See with "muster cluster show ${name}" when all is done.`)
  terminal.printJson({ cluster: name, revision, machines, isDrained: isWaiting })
  return EXIT.done
}

/** @throws {DeployError} no-such-machine - one of them is gone */
async function untilEmpty(
  { terminal, clock, signal }: CliWorld,
  { name, look }: DrainedCluster,
  machines: readonly string[],
): Promise<void> {
  const left = new Set(machines)
  terminal.note(`Waiting for the work on ${machines.join(', ')} to end.`)
  try {
    for (;;) {
      const deployment = await look()
      for (const machine of left) {
        if (findMachine(deployment, machine).machine.maintenance !== 'drained') continue
        left.delete(machine)
        terminal.print(`${machine} is drained.`)
      }
      if (left.size === 0) return
      await clock.sleep(LOOK_MS, signal)
    }
  } catch (error) {
    if (isAbort(error)) terminal.note(`It goes on without this command: see "muster cluster show ${name}".`)
    throw error
  }
}
