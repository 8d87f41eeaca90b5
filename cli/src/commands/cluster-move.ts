import { isSelfScaling } from '@muster/clusters/autoscaler/scalable-services.ts'
import { draftDeployment, keepsContents, requireDeployable } from '@muster/clusters/deploy/deploy-cluster.ts'
import { definitionToRevise } from '@muster/clusters/deploy/deployed-definition.ts'
import { reviseDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import {
  leavingWithout,
  type MoveWorkersRequest,
  planMigration,
  planMove,
  stayingServices,
} from '@muster/clusters/operations/move-workers.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { leaveVia, scaleVia } from '../agents/change-via.ts'
import { addVia, type OpenAgent, type Via, withAgent } from '../agents/with-agent.ts'
import { CliError } from '../cli-error.ts'
import { findCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { deploy } from '../deploy.ts'
import { stepLines } from '../deployment-tables.ts'
import { openOwnerClient } from '../owner-client.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'

interface MoveFlags {
  readonly from?: string
  readonly to?: string
  readonly wait: boolean
  readonly yes?: boolean
  readonly via?: Via
}

const EXAMPLES = `
Examples:
  muster cluster move analysis --from cern                  wherever there is room
  muster cluster move analysis --from cern --to torino
  muster cluster move analysis --from torino --to cern      and back
  muster cluster move analysis --to cern                    uses cern again, beside the others (workers of a queue)

New workers work before the old ones go, and those finish their jobs. What the cluster has once, such as its head, stays.`

/** `muster cluster move` */
export function addClusterMove(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('move'))
    .description('have the workers of a cluster leave a cloud')
    .argument('<cluster>', 'name or id')
    .option('--from <cloud>', 'cloud of the cluster that they leave')
    .option('--to <cloud>', 'cloud where others take over')
    .option('--no-wait', 'do not stay until the machines are ready')
    .option('-y, --yes', 'do not ask')
    .addHelpText('after', EXAMPLES)
  command.action((wanted: string, flags: MoveFlags) => host.run(command, (world) => move(world, wanted, flags)))
}

async function move(world: CliWorld, wanted: string, flags: MoveFlags): Promise<ExitCode> {
  const { via, from, to, wait: isWaiting, yes } = flags
  if (from === undefined) return await useAgain(world, wanted, flags)
  const wish = { from, to }
  if (via !== undefined) return await withAgent(world, wanted, via, (agent) => moveVia(world, agent, wish, isWaiting))
  const { terminal, signal, clock } = world
  const api = await openServer(world)
  const cluster = await findCluster(world, api, wanted)
  const { id, name } = cluster
  const deployment = await api.clusters.deployment(id, { signal })
  const definition = await definitionToRevise(api, cluster, deployment, { signal })
  const { machines } = deployment
  const staying = stayingServices({ definition, machines }, from)
  if (isSelfScaling(definition.services)) {
    const change = (seen: Deployment) => planMigration(definition, seen.leaving ?? [], wish)
    return tellLeaving(world, name, from, staying, await reviseDeployment(api, id, change, { signal }))
  }
  const plan = planMove({ definition, machines }, wish)
  const client = await openOwnerClient(world, api)
  const draft = await draftDeployment(api, { name, definition, ...plan }, { signal, now: clock.now() })
  terminal.note([...stepLines(terminal, draft.steps), ...stayingWords(staying, from)].join('\n'))
  requireDeployable(draft)
  const question = yes === true ? undefined : `Change ${name} like this?`
  return await deploy(world, client, draft, { question, isWaiting, keepsParcel: keepsContents(draft) })
}

/** Takes back that workers leave a cloud. */
async function useAgain(world: CliWorld, wanted: string, { to, via }: MoveFlags): Promise<ExitCode> {
  if (to === undefined) throw new CliError('usage', 'Say which cloud the workers leave: --from CLOUD')
  const change = (definition: ClusterDefinition, { leaving = [] }: Deployment) => {
    if (isSelfScaling(definition.services)) return { leaving: leavingWithout(definition, leaving, to) }
    throw new CliError('usage', 'These workers follow no queue: say which cloud they leave, with --from CLOUD')
  }
  const read = async () => {
    if (via !== undefined) {
      return await withAgent(world, wanted, via, async (agent) =>
        leaveVia(agent, change(agent.view.definition, agent.view.deployment)),
      )
    }
    const api = await openServer(world)
    const { id, definition } = await findCluster(world, api, wanted)
    return await reviseDeployment(api, id, (seen) => change(definition, seen), { signal: world.signal })
  }
  const { revision, leaving = [] } = await read()
  world.terminal.print(`Workers of ${wanted} come to ${to} as to its other clouds.`)
  world.terminal.printJson({ cluster: wanted, revision, leaving, staying: [] })
  return EXIT.done
}

/** The same without the coordinator. */
async function moveVia(
  world: CliWorld,
  agent: OpenAgent,
  wish: MoveWorkersRequest,
  isWaiting: boolean,
): Promise<ExitCode> {
  const { name, definition, deployment } = agent.view
  const staying = stayingServices({ definition, machines: deployment.machines }, wish.from)
  if (isSelfScaling(definition.services)) {
    const course = planMigration(definition, deployment.leaving ?? [], wish)
    return tellLeaving(world, name, wish.from, staying, await leaveVia(agent, course))
  }
  // Fixed services cannot be changed without the coordinator.
  const { counts } = planMove({ definition, machines: deployment.machines }, wish, true)
  world.terminal.note(stayingWords(staying, wish.from).join('\n'))
  return await scaleVia(world, agent, counts, isWaiting)
}

function tellLeaving(
  { terminal }: CliWorld,
  name: string,
  from: string,
  staying: readonly string[],
  { revision, leaving = [], destination }: Deployment,
): ExitCode {
  const how = 'others come for waiting jobs first, and each finishes its own'
  const where =
    destination === undefined ? [] : [`New ones start in ${destination}, and elsewhere only when it takes no more.`]
  terminal.print([`The workers of ${name} leave ${from}: ${how}.`, ...where, ...stayingWords(staying, from)].join('\n'))
  terminal.printJson({ cluster: name, revision, leaving, destination, staying })
  return EXIT.done
}

function stayingWords(staying: readonly string[], from: string): readonly string[] {
  return staying.length === 0 ? [] : [`In ${from} stays what the cluster has once: ${staying.join(', ')}.`]
}
