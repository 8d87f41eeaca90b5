import { isSelfScaling } from '@muster/clusters/definition/scalable-services.ts'
import {
  cancelEvacuation,
  pinnedServices,
  planManualMove,
  planMigration,
} from '@muster/clusters/operations/move-workers.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { openCluster } from '../../clusters/cluster-control.ts'
import { addDeleteData } from '../../clusters/confirm-data-loss.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

interface MoveFlags {
  readonly from?: string
  readonly to?: string
  readonly wait: boolean
  readonly yes?: boolean
  readonly deleteData?: boolean
}

const EXAMPLES = `
Examples:
  muster cluster move analysis --from cern               # Move to any cloud with capacity
  muster cluster move analysis --from cern --to torino   # Move to a specific cloud
  muster cluster move analysis --from torino --to cern   # Move back
  muster cluster move analysis --to cern                 # Allow cern again (workers that scale with a queue)

Running jobs finish first, and workers that are still needed get their replacements before they are removed. Singleton
services, such as the head, do not move.`

/** `muster cluster move` */
export function addClusterMove(parent: Command, host: CommandHost): void {
  const command = parent
    .command('move')
    .description("Move a cluster's workers out of a cloud")
    .argument('<cluster>', 'Cluster name or ID')
    .option('--from <name>', 'Cloud to move the workers out of')
    .option('--to <cloud>', 'Cloud to launch the replacements in')
    .option('--no-wait', 'Do not wait for the machines to become ready')
    .option('-y, --yes', 'Skip the confirmation prompt')
    .addHelpText('after', EXAMPLES)
  addDeleteData(command)
  command.action((reference: string, flags: MoveFlags) => host.run(command, (deps) => move(deps, reference, flags)))
}

async function move(deps: CliDeps, reference: string, flags: MoveFlags): Promise<ExitCode> {
  const { from, to, wait: isWaiting, yes, deleteData } = flags
  if (from === undefined) return await reenableCloud(deps, reference, flags)
  const control = await openCluster(deps, reference)
  const { name } = control.cluster
  const { definition, deployment } = await control.deployed()
  const current = { definition, machines: deployment.machines }
  const staying = pinnedServices(current, from)
  if (isSelfScaling(definition.services)) {
    const revised = await control.revise(({ leaving = [] }) => planMigration(definition, leaving, { from, to }))
    return printMigration(deps, name, from, staying, revised)
  }
  // Fixed services can only move with a redeploy.
  const plan = planManualMove(current, { from, to })
  return await control.resize(
    { definition, ...plan },
    {
      isWaiting,
      yes,
      deleteData,
      notes: formatStaying(staying, from),
      promptFor: () => (yes === true ? undefined : `Apply these changes to ${name}?`),
    },
  )
}

/** Cancels an earlier move, so that the autoscaler can use the cloud again. */
async function reenableCloud(deps: CliDeps, reference: string, { to }: MoveFlags): Promise<ExitCode> {
  if (to === undefined) throw new CliError('usage', 'Specify the cloud to move workers out of with --from CLOUD')
  const { cluster, revise } = await openCluster(deps, reference)
  const { definition } = cluster
  const { revision, leaving = [] } = await revise((current) => {
    if (isSelfScaling(definition.services)) return { leaving: cancelEvacuation(definition, current.leaving ?? [], to) }
    throw new CliError('usage', '--to alone only works for workers that scale with a queue; add --from CLOUD')
  })
  deps.terminal.print(`${reference} can launch workers in ${to} again.`)
  deps.terminal.printJson({ cluster: reference, revision, leaving, staying: [] })
  return EXIT.done
}

function printMigration(
  { terminal }: CliDeps,
  name: string,
  from: string,
  staying: readonly string[],
  { revision, leaving = [], destination }: Deployment,
): ExitCode {
  const how = 'running jobs finish, and new workers start elsewhere as jobs need them'
  const where =
    destination === undefined ? [] : [`New workers start in ${destination}, and elsewhere only when it is full.`]
  terminal.print(
    [`Moving the workers of ${name} out of ${from}: ${how}.`, ...where, ...formatStaying(staying, from)].join('\n'),
  )
  terminal.note(`To follow it, run: muster status ${name} --watch`)
  terminal.printJson({ cluster: name, revision, leaving, destination, staying })
  return EXIT.done
}

function formatStaying(staying: readonly string[], from: string): readonly string[] {
  return staying.length === 0 ? [] : [`These singleton services stay in ${from}: ${staying.join(', ')}.`]
}
