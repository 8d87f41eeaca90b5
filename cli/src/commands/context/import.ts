import { importAbstract } from '@muster/contexts/parameters/import-abstract.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile, writeNewFile } from '../../files/new-file.ts'
import { readTextFile } from '../../files/text-file.ts'

/** Maximum input size. It exceeds anything that CernVM Online stored. */
const MAX_BYTES = 2 * 1024 * 1024

const EXAMPLES = `
Examples:
  muster context import school.json --out school.context

The input is a CernVM Online abstract context, as exported from /context/view/ID/json. Its form fields become
parameters, which you set when you apply the context. Other CernVM Online contexts work without conversion.`

/** `muster context import` */
export function addContextImport(parent: Command, host: CommandHost): void {
  const command = parent
    .command('import')
    .description('Convert a CernVM Online abstract context to a context with parameters')
    .argument('<file>', 'JSON export from CernVM Online ("-" for standard input)')
    .option('-o, --out <path>', 'Write the output to a new file readable only by you')
    .addHelpText('after', EXAMPLES)
  command.action((file: string, options: { readonly out?: string }) =>
    host.run(command, (deps) => importContext(deps, file, options.out)),
  )
}

async function importContext(deps: CliDeps, file: string, out: string | undefined): Promise<ExitCode> {
  requireNewFile(out)
  const imported = importAbstract(await readTextFile(deps.terminal, file, MAX_BYTES))
  if (imported === undefined) {
    throw new CliError('bad-file', `${file} is not a CernVM Online abstract context`, {
      hint: 'Expected JSON with "values", "enabled" and "abstract". Other contexts work without conversion.',
    })
  }
  const { name, text, notes } = imported
  for (const note of notes) deps.terminal.note(printable(note))
  if (out === undefined) deps.terminal.printText(text)
  else await writeNewFile(out, text)
  deps.terminal.printJson({ name, notes, ...(out === undefined ? { text } : { file: out }) })
  return EXIT.done
}
