import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { type ReadyCluster, readReadyCluster } from '@muster/clusters/definition/ready-cluster.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { requireFree, writeNewFile } from '../new-file.ts'
import { findReady, readReady } from '../ready-files.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

interface NewOptions {
  readonly from?: string
  readonly out: string
}

const EXAMPLES = `
Examples:
  muster cluster new                        what there is to start from
  muster cluster new --from slurm           writes slurm.yaml, and the contexts that it names`

/** `muster cluster new` */
export function addClusterNew(parent: Command, host: CommandHost): void {
  const command = parent
    .command('new')
    .description('start from a definition that comes with Muster; without --from, list them')
    .option('--from <name>', 'the one to start from')
    .option('--out <folder>', 'folder for the new files; made if it is missing', '.')
    .addHelpText('after', EXAMPLES)
  command.action((options: NewOptions) => host.run(command, (world) => start(world, options)))
}

async function start(world: CliWorld, { from, out }: NewOptions): Promise<ExitCode> {
  const clusters = (await readReady('cluster')).map(({ name, text }) => readReadyCluster(name, text))
  return from === undefined ? list(world, clusters) : await write(world, findReady(clusters, from, 'cluster'), out)
}

function list(world: CliWorld, clusters: readonly ReadyCluster[]): ExitCode {
  const rows = clusters.map(({ name, summary }) => [name, summary])
  world.terminal.print(formatTable(world.terminal, ['NAME', 'FOR'], rows))
  world.terminal.note('\nTake one with "muster cluster new --from NAME".')
  world.terminal.printJson({ clusters: clusters.map(({ text: _text, ...about }) => about) })
  return EXIT.done
}

async function write(world: CliWorld, cluster: ReadyCluster, out: string): Promise<ExitCode> {
  // "muster context new" takes a file there.
  if (/\.ya?ml$/i.test(out)) {
    throw new CliError('usage', `--out is for a folder, since there are several files: ${out} looks like one of them`, {
      hint: `For example: --out ${cluster.name}`,
    })
  }
  const ready = await readReady('context')
  const definition = join(out, `${cluster.name}.yaml`)
  const contexts = cluster.contexts.map((name) => {
    return { name, file: join(out, `${name}.context`), text: findReady(ready, name, 'context').text }
  })
  // Before any is written: half of them would be in the way of the next try.
  for (const file of [definition, ...contexts.map((one) => one.file)]) requireFree(file)
  await mkdir(out, { recursive: true })
  await writeNewFile(definition, cluster.text)
  for (const { file, text } of contexts) await writeNewFile(file, text)
  const steps = [
    ...contexts.map(({ name, file }) => `muster context publish ${file} --name ${name}`),
    `muster cluster deploy ${definition} --on CLOUD`,
  ]
  const files = [definition, ...contexts.map((one) => one.file)].join(', ')
  world.terminal.print(
    `${cluster.summary}\n\nWrote ${files}.\nStart it in one of your clouds, or in several with commas; "muster cloud list" names them:\n  ${steps.join('\n  ')}`,
  )
  world.terminal.printJson({ definition, contexts: contexts.map((one) => one.file) })
  return EXIT.done
}
