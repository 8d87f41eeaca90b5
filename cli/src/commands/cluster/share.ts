import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { findCluster } from '../../clusters/find-cluster.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { writeNewFile } from '../../files/new-file.ts'
import { requireRight } from '../../sharing/permissions.ts'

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
