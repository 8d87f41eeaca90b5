import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { importCluster } from '@muster/clusters/definition/import-cernvm-online.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { requireCluster } from '../../clusters/definition-file.ts'
import type { CommandHost } from '../../command-host.ts'
import { checkContext, readContextText, reportDiagnostics } from '../../contexts/check-context.ts'
import type { CliDeps } from '../../deps.ts'
import { formatTable } from '../../terminal/table.ts'

interface ImportOptions {
  readonly cloud: readonly string[]
  readonly out: string
}

const EXAMPLES = `
Examples:
  muster cluster import old-cluster.txt --cloud cern --cloud torino

Line numbers refer to the head node's context, which a stored cluster embeds as base64.`

/** `muster cluster import` */
export function addClusterImport(parent: Command, host: CommandHost): void {
  const command = parent
    .command('import')
    .description('Convert a CernVM Online cluster to a definition and two contexts')
    .argument('<file>', 'Stored cluster, or the context of its head node ("-" for standard input)')
    .requiredOption('--cloud <name>', 'A cloud to run in (repeatable)', (name, names: readonly string[] = []) => [
      ...names,
      name,
    ])
    .option('--out <path>', 'Output folder, created if missing', '.')
    .addHelpText('after', EXAMPLES)
  command.action((file: string, options: ImportOptions) => host.run(command, (deps) => convert(deps, file, options)))
}

async function convert(deps: CliDeps, file: string, { cloud, out }: ImportOptions): Promise<ExitCode> {
  const { text } = await readContextText(deps, file)
  const imported = importCluster(text, cloud)
  if ('message' in imported) throw new CliError('bad-file', imported.message, { hint: imported.hint })
  const { name, definition, contexts, notes } = imported
  const definitionFile = join(out, `${name}.yaml`)
  await writeNew(definitionFile, definition)
  for (const context of contexts) {
    const path = join(out, `${context.name}.context`)
    await writeNew(path, context.text)
    reportDiagnostics(deps, await checkContext(deps, path, {}))
  }
  await requireCluster(deps, definitionFile)
  const rows = notes.map(({ line, key, isTaken, text: became }) => [
    String(line),
    key,
    `${isTaken ? 'converted to' : 'skipped:'} ${became}`,
  ])
  const steps = [
    ...contexts.map((one) => `muster context save ${join(out, `${one.name}.context`)} --name ${one.name}`),
    `muster up ${definitionFile}`,
  ]
  deps.terminal.print(`${formatTable(deps.terminal, ['line', 'setting', ''], rows)}\n\nNext:\n  ${steps.join('\n  ')}`)
  deps.terminal.printJson({
    definition: definitionFile,
    contexts: contexts.map((one) => join(out, `${one.name}.context`)),
    notes,
  })
  return EXIT.done
}

/** Writes with mode 0600, because contexts may contain secrets, and never overwrites a file. */
async function writeNew(path: string, text: string): Promise<void> {
  try {
    await mkdir(dirname(path), { recursive: true })
    await writeFile(path, text, { flag: 'wx', mode: 0o600 })
  } catch (error) {
    const code = systemCode(error)
    if (code === undefined) throw error
    const message = code === 'EEXIST' ? `${path} already exists` : `Cannot write ${path}: ${code}`
    throw new CliError('bad-file', message, { hint: 'Choose another folder with --out.', cause: error })
  }
}
