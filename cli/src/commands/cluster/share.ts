import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { RIGHTS, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { ADMINISTER } from '../../clusters/administrators.ts'
import { findCluster } from '../../clusters/find-cluster.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { writeNewFile } from '../../files/new-file.ts'
import { requireRight } from '../../sharing/permissions.ts'
import { addShareCommands } from '../../sharing/share-commands.ts'

const EXAMPLES = `
Examples:
  muster cluster share analysis                       # List who has access
  muster cluster share analysis alice/pool            # Let a group create its own clusters from it
  muster cluster share analysis bob --to edit         # Also let bob save new versions
  muster cluster share analysis bob --to administer   # Let bob run the cluster with you, using his own keys
  muster cluster share analysis bob --to own          # Transfer it to bob (only while it has no machines)

Only co-administrators see machines, members and costs; others get just the definition. Share the contexts that it
references too.`

/** `muster cluster share` and `muster cluster unshare` */
export function addClusterShare(parent: Command, host: CommandHost): void {
  addShareCommands(parent, host, {
    noun: 'cluster',
    rights: RIGHTS,
    signedRight: ADMINISTER,
    defaultRight: 'use',
    examples: EXAMPLES,
    sharesOf: (api) => api.clusters.shares,
    find: findCluster,
  })
}

/** `muster cluster take` */
export function addClusterTake(parent: Command, host: CommandHost): void {
  const command = parent
    .command('take')
    .description('Accept an ownership transfer of a cluster definition')
    .argument('<cluster>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (deps) => take(deps, name)))
}

async function take(deps: CliDeps, reference: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const { id, name } = await findCluster(deps, api, reference)
  await api.clusters.shares.takeOver(id, { signal: deps.signal })
  const cluster = await findCluster(deps, api, name)
  deps.terminal.print(`You now own ${printable(name)}. It has no machines yet: muster cluster plan ${printable(name)}`)
  deps.terminal.printJson({ cluster })
  return EXIT.done
}

/** `muster cluster clone` */
export function addClusterClone(parent: Command, host: CommandHost): void {
  const command = parent
    .command('clone')
    .description('Copy a cluster definition to a file that you can edit and deploy')
    .argument('<cluster>', 'Cluster name or ID; OWNER/NAME for a cluster shared with you')
    .argument('<new-name>', 'Name of the new cluster')
    .option('--out <file>', 'Output file (default: NEW-NAME.yaml)')
  command.action((reference: string, name: string, { out }: { readonly out?: string }) =>
    host.run(command, (deps) => clone(deps, reference, name, out ?? `${name}.yaml`)),
  )
}

async function clone(deps: CliDeps, reference: string, name: string, out: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const cluster = await findCluster(deps, api, reference)
  requireRight(cluster, 'use')
  // Imported lazily to keep the YAML writer out of startup.
  const { writeClusterFile } = await import('@muster/clusters/definition/write-definition.ts')
  await writeNewFile(out, writeClusterFile(name, copyDefinition(cluster)))
  deps.terminal.print(
    `Wrote ${printable(referenceOf(cluster))} to ${out}. Deploy it with: muster cluster deploy ${out}`,
  )
  deps.terminal.printJson({ file: out, name })
  return EXIT.done
}
