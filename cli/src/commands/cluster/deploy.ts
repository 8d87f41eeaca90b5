import type { Command } from 'commander'
import { addDeleteData } from '../../clusters/confirm-data-loss.ts'
import { type DeployFlags, deployFile } from '../../clusters/deploy-file.ts'
import { addDeployerFlags } from '../../clusters/deployer.ts'
import type { CommandHost } from '../../command-host.ts'
import { cloudNames, collect, ownedName, serviceNames } from '../../option-parsers.ts'

const EXAMPLES = `
Examples:
  muster cluster deploy analysis.yaml             # Show the plan, confirm, and wait until all machines are ready
  muster cluster deploy analysis.yaml --on cern   # Deploy to one cloud only
  muster cluster deploy analysis.yaml --yes       # Skip the prompt, for scripts

To update a cluster, deploy the changed file again. Healthy machines are kept and receive new context versions in
place. Ctrl-C stops watching but does not cancel the deployment.

The command succeeds only when the cluster is ready. It stops with the reason if a context fails, machines cannot launch
or join, or an agent rejects the deployment.`

/** `muster cluster deploy` */
export function addClusterDeploy(parent: Command, host: CommandHost): void {
  const command = parent
    .command('deploy')
    .description('Deploy a cluster to your clouds, or update a running one')
    .argument('<file>', 'Cluster definition in YAML or JSON ("-" for standard input)')
    .option(
      '--cluster <owner/name>',
      'A cluster that you co-administer, instead of your own with the name in the file',
      ownedName,
    )
    .option('--on <clouds>', 'Comma-separated list of clouds that overrides those in the file', cloudNames)
    .option(
      '--update-images <services>',
      'Replace the machines of these services if their clouds have newer images',
      serviceNames,
    )
    .option('--passphrase-file <file>', 'Read the passphrase for sealed contexts from the first line of a file')
    .option('--secret <name=file>', 'Set {{cluster.secret.NAME}} to the first line of a file (repeatable)', collect, [])
    .option('--new-secrets', 'Rotate the cluster secrets; the machines apply their contexts again')
    .option(
      '--accept-agent <cloud-or-key>',
      'Trust a cloud agent whose key is new to this client (repeatable)',
      collect,
      [],
    )
    .option(
      '--accept-context <name@version>',
      'Deploy this version although its text has changed (repeatable)',
      collect,
      [],
    )
    .option('--force', "Deploy even if the coordinator's copy of the cluster is not what you signed")
    .option('--no-wait', 'Do not wait for the machines to become ready')
    .option('-y, --yes', 'Skip the confirmation prompt')
    .addHelpText('after', EXAMPLES)
  addDeployerFlags(command)
  addDeleteData(
    command,
    'Confirm that the disks of stateful machines are destroyed: those in the plan, and all at endsAt',
  )
  command.action((file: string, flags: DeployFlags) => host.run(command, (deps) => deployFile(deps, file, flags)))
}
