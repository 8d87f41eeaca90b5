import type { Command } from 'commander'
import { addDeleteData } from '../../clusters/confirm-data-loss.ts'
import { type DeleteOptions, deleteCluster } from '../../clusters/delete-cluster.ts'
import type { CommandHost } from '../../command-host.ts'
import { collect } from '../../option-parsers.ts'

const HELP = `
The cloud agents terminate the cluster's machines first. If an agent is gone for good, use --forget to skip it, and
delete its machines at the provider yourself to stop paying for them.

Volumes are kept, and keep costing money until you delete them with "muster volume delete".

Machines that you started manually keep working together until their certificates expire.`

/** `muster cluster delete` */
export function addClusterDelete(parent: Command, host: CommandHost): void {
  const command = parent
    .command('delete')
    .description('Terminate all machines of a cluster and delete it')
    .argument('<cluster>', 'Cluster name or ID')
    .option('--forget <cloud>', "Do not wait for this cloud's agent (repeatable)", collect, [])
    .option('--keep-definition', 'Terminate the machines but keep the definition')
    .option('-y, --yes', 'Skip the confirmation prompt')
    .addHelpText('after', HELP)
  addDeleteData(command)
  command.action((reference: string, options: DeleteOptions) =>
    host.run(command, (deps) => deleteCluster(deps, reference, options)),
  )
}
