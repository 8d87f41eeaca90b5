import { draftDeployment, keepsContents, requireDeployable } from '@muster/clusters/deploy/deploy-cluster.ts'
import { definitionToRevise } from '@muster/clusters/deploy/deployed-definition.ts'
import type { CountOverride } from '@muster/clusters/planning/machine-targets.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { scaleVia } from '../agents/change-via.ts'
import { addVia, type Via, withAgent } from '../agents/with-agent.ts'
import { findCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { deploy } from '../deploy.ts'
import { stepLines } from '../deployment-tables.ts'
import { openOwnerClient } from '../owner-client.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'

interface ScaleFlags {
  readonly wait: boolean
  readonly yes?: boolean
  readonly via?: Via
}

const EXAMPLES = `
Examples:
  muster cluster scale analysis worker=10            10 in the whole cluster, spread over its clouds
  muster cluster scale analysis worker=4@cern        4 in one cloud; the others stay as they are
  muster cluster scale analysis worker=10 --via      the same while the coordinator does not answer

Machines that are too many finish their work first.`

/** `muster cluster scale` */
export function addClusterScale(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('scale'))
    .description('change how many machines the services of a cluster have')
    .argument('<cluster>', 'name or id')
    .argument('<service=count...>', 'SERVICE=N, or SERVICE=N@CLOUD for one cloud', countWishes)
    .option('--no-wait', 'do not stay until the machines are ready')
    .option('-y, --yes', 'do not ask, even if more than the numbers would change')
    .addHelpText('after', EXAMPLES)
  command.action((wanted: string, counts: readonly CountOverride[], flags: ScaleFlags) =>
    host.run(command, (world) => scale(world, wanted, counts, flags)),
  )
}

async function scale(
  world: CliWorld,
  wanted: string,
  counts: readonly CountOverride[],
  { wait: isWaiting, yes, via }: ScaleFlags,
): Promise<ExitCode> {
  if (via !== undefined) {
    return await withAgent(world, wanted, via, (agent) => scaleVia(world, agent, counts, isWaiting))
  }
  const { terminal, signal, clock } = world
  const api = await openServer(world)
  const cluster = await findCluster(world, api, wanted)
  const { id, name } = cluster
  // Fails before the first deployment, which needs a file.
  const deployment = await api.clusters.deployment(id, { signal })
  const definition = await definitionToRevise(api, cluster, deployment, { signal })
  const client = await openOwnerClient(world, api)
  const draft = await draftDeployment(api, { name, definition, counts }, { signal, now: clock.now() })
  terminal.note(stepLines(terminal, draft.steps).join('\n'))
  const fixed = counts.filter(({ service }) => definition.services.some(isFixedNamed(service)))
  if (fixed.length > 0) {
    const names = fixed.map(({ service }) => service).join(' and ')
    terminal.note(`Change the count of ${names} in your file too: the next "muster cluster deploy" goes by that.`)
  }
  requireDeployable(draft)
  const isMore = draft.steps.some(({ kind }) => kind === 'replace' || kind === 'context')
  const question = isMore && yes !== true ? `More than the numbers would change. Change ${name} like this?` : undefined
  return await deploy(world, client, draft, { question, isWaiting, keepsParcel: keepsContents(draft) })
}

/** Workers keep their number when a cluster is deployed again; fixed services have that of the file. */
function isFixedNamed(wanted: string) {
  return ({ name, kind }: ClusterService) => name === wanted && kind !== 'scalable'
}

function countWishes(text: string, before: readonly CountOverride[] = []): readonly CountOverride[] {
  const [, service, count, cloud] = /^([a-z0-9-]{1,63})=(\d{1,6})(?:@([a-z0-9-]{1,63}))?$/.exec(text) ?? []
  if (service === undefined) throw new InvalidArgumentError('Write SERVICE=N, or SERVICE=N@CLOUD.')
  return [...before, { service, count: Number(count), cloud }]
}
