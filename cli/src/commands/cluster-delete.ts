import { findDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { endVia } from '../agents/change-via.ts'
import { addVia, type Via, withAgent } from '../agents/with-agent.ts'
import { CliError, isAbort } from '../cli-error.ts'
import { findCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { coordinatorSource, readLog, watchDeployment } from '../watch-deployment.ts'
import type { CliWorld } from '../world.ts'

interface DeleteOptions {
  readonly forget: readonly string[]
  readonly keepDefinition?: boolean
  readonly yes?: boolean
  readonly via?: Via
}

const HELP = `
The machines of a deployed cluster are ended first, by the agents of their clouds. If an agent never comes back, --forget
writes its machines off: delete them at the provider yourself, or they go on costing money.

Machines that you have started yourself keep working together until their certificates expire.`

/** `muster cluster delete` */
export function addClusterDelete(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('delete'))
    .description('end all machines of a cluster and delete it')
    .argument('<cluster>', 'name or id')
    .option('--forget <cloud>', 'do not wait for the agent of this cloud; may be repeated', collect, [])
    .option('--keep-definition', 'only end its machines')
    .option('-y, --yes', 'do not ask')
    .addHelpText('after', HELP)
  command.action((wanted: string, options: DeleteOptions) =>
    host.run(command, (world) => remove(world, wanted, options)),
  )
}

async function remove(world: CliWorld, wanted: string, options: DeleteOptions): Promise<ExitCode> {
  const { forget, keepDefinition = false, yes, via } = options
  if (via !== undefined) {
    if (forget.length > 0) throw new CliError('usage', 'A cloud is written off at the coordinator: leave --via out')
    return await withAgent(world, wanted, via, (agent) => endVia(world, agent, yes === true))
  }
  const { terminal, signal } = world
  const api = await openServer(world)
  const cluster = await findCluster(world, api, wanted)
  const { id, name } = cluster
  const deployment = await findDeployment(api, id, { signal })
  if (deployment === undefined && forget.length > 0) {
    throw new CliError('usage', `${name} was never deployed, so there is no cloud to forget`)
  }
  if (yes !== true && !(await terminal.confirm(questionOf(cluster, deployment, keepDefinition), signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  if (deployment !== undefined && deployment.state !== 'ended') await endMachines(world, api, cluster, forget)
  if (!keepDefinition) {
    const { etag } = await api.clusters.get(id, { signal })
    await api.clusters.remove(id, etag, { signal })
  }
  terminal.print(keepDefinition ? `${name} has no machines any more. Its definition stays.` : `${name} is deleted.`)
  for (const cloud of forget) terminal.warn(`what still runs in ${cloud} has to be deleted at the provider`)
  terminal.printJson({ clusterId: id, isDeleted: !keepDefinition, forgotten: forget })
  return EXIT.done
}

function questionOf({ id, name }: Cluster, deployment: Deployment | undefined, keepDefinition: boolean): string {
  const count = deployment?.clouds.reduce((sum, { machines }) => sum + machines.length, 0) ?? 0
  if (keepDefinition) return `End ${countWords(count, 'machine')} of ${name} (${id})?`
  return count === 0
    ? `Delete the cluster ${name} (${id})?`
    : `End ${countWords(count, 'machine')} and delete ${name} (${id})?`
}

async function endMachines(
  world: CliWorld,
  api: ApiClient,
  cluster: Cluster,
  forgotten: readonly string[],
): Promise<void> {
  const { terminal, signal } = world
  const { id, name } = cluster
  const known = await readLog(world, api, id, 0)
  const { clouds } = await api.clusters.undeploy(id, forgotten, { signal })
  for (const cloud of clouds) {
    if (cloud.isOnline || forgotten.includes(cloud.name)) continue
    const left = countWords(cloud.machines.length, 'machine')
    terminal.note(`The agent of ${cloud.name} is silent; ${left} may still run there. If it never comes back: --forget`)
  }
  try {
    await watchDeployment(world, coordinatorSource(world, api, id, known.at(-1)?.number ?? 0), cluster)
  } catch (error) {
    if (isAbort(error)) {
      terminal.note(
        `Its machines are being ended all the same. Later, "muster cluster delete ${name}" deletes the rest.`,
      )
    }
    throw error
  }
}

function collect(value: string, before: readonly string[]): readonly string[] {
  return [...before, value]
}
