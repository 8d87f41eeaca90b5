import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { importCluster } from '@muster/clusters/definition/import-cluster.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { checkContext, readContextText, reportDiagnostics } from '../checked-context.ts'
import { CliError } from '../cli-error.ts'
import { requireCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

interface ImportOptions {
  readonly cloud: string
  readonly out: string
}

const EXAMPLES = `
Examples:
  muster cluster import old-cluster.txt --cloud cern,torino

Lines are counted in the context of the head, which a stored cluster holds as base64.`

/** `muster cluster import` */
export function addClusterImport(parent: Command, host: CommandHost): void {
  const command = parent
    .command('import')
    .description('make a definition and two contexts of a cluster of CernVM Online')
    .argument('<file>', 'the cluster as it was stored, or the context of its head; "-" is standard input')
    .requiredOption('--cloud <names>', 'clouds to run in, separated by commas')
    .option('--out <folder>', 'folder for the new files; made if it is missing', '.')
    .addHelpText('after', EXAMPLES)
  command.action((file: string, options: ImportOptions) => host.run(command, (world) => convert(world, file, options)))
}

async function convert(world: CliWorld, file: string, { cloud, out }: ImportOptions): Promise<ExitCode> {
  const { text } = await readContextText(world, file)
  const imported = importCluster(text, cloud.split(','))
  if ('message' in imported) throw new CliError('bad-file', imported.message, { hint: imported.hint })
  const { name, definition, contexts, notes } = imported
  const definitionFile = join(out, `${name}.yaml`)
  await writeNew(definitionFile, definition)
  for (const context of contexts) {
    const path = join(out, `${context.name}.context`)
    await writeNew(path, context.text)
    reportDiagnostics(world, await checkContext(world, path, {}))
  }
  await requireCluster(world, definitionFile)
  const rows = notes.map(({ line, key, isTaken, text: became }) => [
    String(line),
    key,
    `${isTaken ? 'is now' : 'left out:'} ${became}`,
  ])
  const steps = [
    ...contexts.map((one) => `muster context publish ${join(out, `${one.name}.context`)} --name ${one.name}`),
    `muster cluster deploy ${definitionFile}`,
  ]
  world.terminal.print(
    `${formatTable(world.terminal, ['line', 'setting', ''], rows)}\n\nNext:\n  ${steps.join('\n  ')}`,
  )
  world.terminal.printJson({
    definition: definitionFile,
    contexts: contexts.map((one) => join(out, `${one.name}.context`)),
    notes,
  })
  return EXIT.done
}

/** Contexts hold secrets, and nothing that is there is replaced. */
async function writeNew(path: string, text: string): Promise<void> {
  try {
    await mkdir(dirname(path), { recursive: true })
    await writeFile(path, text, { flag: 'wx', mode: 0o600 })
  } catch (error) {
    const code = systemCode(error)
    if (code === undefined) throw error
    const message = code === 'EEXIST' ? `${path} is there already` : `Cannot write ${path}: ${code}`
    throw new CliError('bad-file', message, { hint: 'Choose another folder with --out.', cause: error })
  }
}
