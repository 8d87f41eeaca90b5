import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { type ReadyCluster, readReadyCluster } from '@muster/clusters/definition/ready-cluster.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile, writeNewFile } from '../../files/new-file.ts'
import { findTemplate, readTemplates } from '../../files/templates.ts'
import { formatTable } from '../../terminal/table.ts'

interface NewOptions {
  readonly from?: string
  readonly out: string
}

const EXAMPLES = `
Examples:
  muster cluster new                # List the templates
  muster cluster new --from slurm   # Write slurm.yaml and the contexts that it references`

/** `muster cluster new` */
export function addClusterNew(parent: Command, host: CommandHost): void {
  const command = parent
    .command('new')
    .description('Create a definition from a built-in template, or list the templates')
    .option('--from <name>', 'Template name')
    .option('--out <folder>', 'Output folder, created if missing', '.')
    .addHelpText('after', EXAMPLES)
  command.action((options: NewOptions) => host.run(command, (deps) => start(deps, options)))
}

async function start(deps: CliDeps, { from, out }: NewOptions): Promise<ExitCode> {
  const clusters = (await readTemplates('cluster')).map(({ name, text }) => readReadyCluster(name, text))
  return from === undefined ? list(deps, clusters) : await write(deps, findTemplate(clusters, from, 'cluster'), out)
}

function list(deps: CliDeps, clusters: readonly ReadyCluster[]): ExitCode {
  const rows = clusters.map(({ name, summary }) => [name, summary])
  deps.terminal.print(formatTable(deps.terminal, ['NAME', 'DESCRIPTION'], rows))
  deps.terminal.note('\nTo use one, run "muster cluster new --from NAME".')
  deps.terminal.printJson({ clusters: clusters.map(({ text: _text, ...about }) => about) })
  return EXIT.done
}

async function write(deps: CliDeps, cluster: ReadyCluster, out: string): Promise<ExitCode> {
  // An easy mistake, because --out is a file in "muster context new".
  if (/\.ya?ml$/i.test(out)) {
    throw new CliError(
      'usage',
      `--out must be a folder because several files are written, but ${out} looks like a file`,
      {
        hint: `For example: --out ${cluster.name}`,
      },
    )
  }
  const ready = await readTemplates('context')
  const definition = join(out, `${cluster.name}.yaml`)
  const contexts = cluster.contexts.map((name) => {
    return { name, file: join(out, `${name}.context`), text: findTemplate(ready, name, 'context').text }
  })
  // Check all files first: a partial write would block the next attempt.
  for (const file of [definition, ...contexts.map((one) => one.file)]) requireNewFile(file)
  await mkdir(out, { recursive: true })
  await writeNewFile(definition, cluster.text)
  for (const { file, text } of contexts) await writeNewFile(file, text)
  const steps = [
    ...contexts.map(({ name, file }) => `muster context save ${file} --name ${name}`),
    `muster cluster deploy ${definition} --on CLOUD`,
  ]
  const files = [definition, ...contexts.map((one) => one.file)].join(', ')
  deps.terminal.print(
    `${cluster.summary}\n\nWrote ${files}.\nDeploy it to one or more of your clouds (comma-separated; see "muster cloud list"):\n  ${steps.join('\n  ')}`,
  )
  deps.terminal.printJson({ definition, contexts: contexts.map((one) => one.file) })
  return EXIT.done
}
