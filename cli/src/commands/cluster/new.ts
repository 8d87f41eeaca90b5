import { mkdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { type ReadyCluster, readReadyCluster } from '@muster/clusters/definition/ready-cluster.ts'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { findCluster } from '../../clusters/find-cluster.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile, writeNewFile } from '../../files/new-file.ts'
import { findTemplate, readTemplates, type Template, templateName } from '../../files/templates.ts'
import { clusterName } from '../../option-parsers.ts'
import { requireRight } from '../../sharing/permissions.ts'
import { formatTable } from '../../terminal/table.ts'

interface NewOptions {
  readonly from?: string
  readonly name?: string
  readonly out: string
}

const EXAMPLES = `
Examples:
  muster cluster new                                     # List the templates
  muster cluster new --from slurm                        # Write slurm.yaml
  muster cluster new --from alice/analysis --name mine   # Copy a definition to mine.yaml`

/** `muster cluster new` */
export function addClusterNew(parent: Command, host: CommandHost): void {
  const command = parent
    .command('new')
    .description('Write a definition file from a template or another definition')
    .option('--from <name>', 'A template, or OWNER/NAME of a stored, shared or published definition')
    .option('--name <name>', 'Name of the new cluster', clusterName)
    .option('--out <path>', 'Output file (.yaml), or a folder for NAME.yaml', '.')
    .addHelpText('after', EXAMPLES)
  command.action((options: NewOptions) => host.run(command, (deps) => start(deps, options)))
}

async function start(deps: CliDeps, { from, name, out }: NewOptions): Promise<ExitCode> {
  const clusters = (await readTemplates('cluster')).map(({ name, text }) => readReadyCluster(name, text))
  if (from === undefined) return list(deps, clusters)
  const template = templateName(from)
  if (template.includes('/')) return await write(deps, await copyStored(deps, from, name), out)
  const { editClusterFile } = await import('@muster/clusters/definition/edit-definition.ts')
  return await write(
    deps,
    { name: name ?? template, text: editClusterFile(findTemplate(clusters, template, 'cluster').text, { name }) },
    out,
  )
}

function list(deps: CliDeps, clusters: readonly ReadyCluster[]): ExitCode {
  const rows = clusters.map(({ name, summary }) => [name, summary])
  deps.terminal.print(formatTable(deps.terminal, ['NAME', 'DESCRIPTION'], rows))
  deps.terminal.note('\nTo use one, run "muster cluster new --from NAME".')
  deps.terminal.printJson({ clusters: clusters.map(({ text: _text, ...about }) => about) })
  return EXIT.done
}

/** Copies a definition that the coordinator stores: the user's own, a shared one, or a market entry. */
async function copyStored(deps: CliDeps, reference: string, newName: string | undefined): Promise<Template> {
  const cluster = await findCluster(deps, await openServer(deps), reference)
  requireRight(cluster, 'use')
  // Imported lazily to keep the YAML writer out of startup.
  const { writeClusterFile } = await import('@muster/clusters/definition/write-definition.ts')
  const name = newName ?? cluster.name
  return { name, text: writeClusterFile(name, copyDefinition(cluster)) }
}

async function write(deps: CliDeps, { name, text }: Template, out: string): Promise<ExitCode> {
  const definition = /\.ya?ml$/i.test(out) ? out : join(out, `${name}.yaml`)
  requireNewFile(definition)
  await mkdir(dirname(definition), { recursive: true })
  await writeNewFile(definition, text)
  deps.terminal.print(`Wrote ${definition}. Review it, and then start the cluster:\n  muster up ${definition}`)
  deps.terminal.printJson({ definition })
  return EXIT.done
}
