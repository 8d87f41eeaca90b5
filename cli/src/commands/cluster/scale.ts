import type { DeploymentStep } from '@muster/clusters/planning/deployment-steps.ts'
import type { CountOverride } from '@muster/clusters/planning/machine-targets.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { openCluster } from '../../clusters/cluster-control.ts'
import { addDeleteData } from '../../clusters/confirm-data-loss.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

interface ScaleFlags {
  readonly wait: boolean
  readonly yes?: boolean
  readonly deleteData?: boolean
}

const EXAMPLES = `
Examples:
  muster cluster scale analysis worker=10         # 10 workers in total, spread across the cluster's clouds
  muster cluster scale analysis worker=4@cern     # 4 workers in one cloud; other clouds are unchanged

When scaling down, machines finish their jobs before they are deleted.`

/** `muster cluster scale` */
export function addClusterScale(parent: Command, host: CommandHost): void {
  const command = parent
    .command('scale')
    .description("Set the number of machines for a cluster's services")
    .argument('<cluster>', 'Cluster name or ID')
    .argument('<service=count...>', 'SERVICE=N, or SERVICE=N@CLOUD for a single cloud', parseCountOverride)
    .option('--no-wait', 'Do not wait for the machines to become ready')
    .option('-y, --yes', 'Skip the confirmation prompt, even if the plan changes more than machine counts')
    .addHelpText('after', EXAMPLES)
  addDeleteData(command)
  command.action((reference: string, counts: readonly CountOverride[], flags: ScaleFlags) =>
    host.run(command, (deps) => scale(deps, reference, counts, flags)),
  )
}

async function scale(
  deps: CliDeps,
  reference: string,
  counts: readonly CountOverride[],
  { wait: isWaiting, yes, deleteData }: ScaleFlags,
): Promise<ExitCode> {
  const control = await openCluster(deps, reference)
  const { definition } = await control.deployed()
  const promptFor = (steps: readonly DeploymentStep[]) =>
    yes !== true && steps.some(({ kind }) => kind === 'replace' || kind === 'context')
      ? `This changes more than machine counts. Apply these changes to ${control.cluster.name}?`
      : undefined
  return await control.resize(
    { definition, counts },
    { isWaiting, yes, deleteData, notes: fixedCountNotes(definition, counts), promptFor },
  )
}

/** A redeploy keeps the count of scalable services but resets fixed services to the count in the file. */
function fixedCountNotes({ services }: ClusterDefinition, counts: readonly CountOverride[]): readonly string[] {
  const fixed = counts.filter(({ service }) =>
    services.some(({ name, kind }) => name === service && kind !== 'scalable'),
  )
  if (fixed.length === 0) return []
  const names = fixed.map(({ service }) => service).join(' and ')
  return [`Also update the count of ${names} in your definition file, or the next "muster up" will revert it.`]
}

function parseCountOverride(text: string, before: readonly CountOverride[] = []): readonly CountOverride[] {
  const [, service, count, cloud] = /^([a-z0-9-]{1,63})=(\d{1,6})(?:@([a-z0-9-]{1,63}))?$/.exec(text) ?? []
  if (service === undefined) throw new InvalidArgumentError('Expected SERVICE=N or SERVICE=N@CLOUD.')
  return [...before, { service, count: Number(count), cloud }]
}
