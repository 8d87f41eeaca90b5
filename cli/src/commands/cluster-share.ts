import { copyDefinition } from '@muster/clusters/definition/copy-definition.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { RIGHTS, referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { findCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { writeNewFile } from '../new-file.ts'
import { openServer } from '../server.ts'
import { requireRight } from '../sharing.ts'
import type { CliWorld } from '../world.ts'
import { addShareCommands } from './share.ts'

const EXAMPLES = `
Examples:
  muster cluster share farm                  with whom its definition is shared
  muster cluster share farm alice/pool       all members may make clusters of their own from it
  muster cluster share farm bob --to edit    bob may publish new versions of the definition, too
  muster cluster share farm bob --to own     bob may take the definition over, while no machines run

Machines, members and costs stay yours alone. Share the contexts that it names as well.`

/** `muster cluster share` and `muster cluster unshare` */
export function addClusterShare(parent: Command, host: CommandHost): void {
  addShareCommands(parent, host, {
    noun: 'cluster',
    rights: RIGHTS,
    usualRight: 'use',
    examples: EXAMPLES,
    sharesOf: (api) => api.clusters.shares,
    find: findCluster,
  })
}

/** `muster cluster take` */
export function addClusterTake(parent: Command, host: CommandHost): void {
  const command = parent
    .command('take')
    .description('become the owner of the definition of a cluster that somebody offers you')
    .argument('<cluster>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (world) => take(world, name)))
}

async function take(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const { id, name } = await findCluster(world, api, wanted)
  await api.clusters.shares.takeOver(id, { signal: world.signal })
  const cluster = await findCluster(world, api, name)
  world.terminal.print(`${printable(name)} is yours now. It has no machines: muster cluster plan ${printable(name)}`)
  world.terminal.printJson({ cluster })
  return EXIT.done
}

/** `muster cluster clone` */
export function addClusterClone(parent: Command, host: CommandHost): void {
  const command = parent
    .command('clone')
    .description('write the definition of a cluster to a file, to change and deploy it as your own')
    .argument('<cluster>', 'name or id; OWNER/NAME when it is shared with you')
    .argument('<new-name>', 'name of your cluster')
    .option('--out <file>', 'write it there (default: NEW-NAME.yaml)')
  command.action((wanted: string, name: string, { out }: { readonly out?: string }) =>
    host.run(command, (world) => clone(world, wanted, name, out ?? `${name}.yaml`)),
  )
}

async function clone(world: CliWorld, wanted: string, name: string, out: string): Promise<ExitCode> {
  const api = await openServer(world)
  const cluster = await findCluster(world, api, wanted)
  requireRight(cluster, 'use')
  // The writer of YAML is loaded when a file has to be written.
  const { writeClusterFile } = await import('@muster/clusters/definition/write-definition.ts')
  const origin = `${referenceOf(cluster)}@${cluster.version}`
  await writeNewFile(out, writeClusterFile(name, copyDefinition(cluster), origin))
  world.terminal.print(
    `Wrote ${printable(referenceOf(cluster))} to ${out}. Start it with: muster cluster deploy ${out}`,
  )
  world.terminal.printJson({ file: out, name })
  return EXIT.done
}
