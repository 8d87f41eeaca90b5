import { importAbstract } from '@muster/contexts/parameters/import-abstract.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { requireFree, writeNewFile } from '../new-file.ts'
import { readBytes } from '../text-file.ts'
import type { CliWorld } from '../world.ts'

/** More than the old site stored. */
const MAX_BYTES = 2 * 1024 * 1024

const EXAMPLES = `
Examples:
  muster context import school.json --out school.context

The file is an abstract context of CernVM Online, as its page /context/view/ID/json gave it. The fields of its form become
parameters, which are asked for when the context is applied. Other contexts of CernVM Online need no import.`

/** `muster context import` */
export function addContextImport(parent: Command, host: CommandHost): void {
  const command = parent
    .command('import')
    .description('make a context with parameters of an abstract context of CernVM Online')
    .argument('<file>', 'JSON of the old site; "-" is standard input')
    .option('-o, --out <file>', 'write it to a new file that only you can read')
    .addHelpText('after', EXAMPLES)
  command.action((file: string, options: { readonly out?: string }) =>
    host.run(command, (world) => importContext(world, file, options.out)),
  )
}

async function importContext(world: CliWorld, file: string, out: string | undefined): Promise<ExitCode> {
  requireFree(out)
  const imported = importAbstract(new TextDecoder().decode(await readBytes(world.terminal, file, MAX_BYTES)))
  if (imported === undefined) {
    throw new CliError('bad-file', `${file} is no abstract context of CernVM Online`, {
      hint: 'It has to be the JSON with "values", "enabled" and "abstract". Other contexts work as they are.',
    })
  }
  const { name, text, notes } = imported
  for (const note of notes) world.terminal.note(printable(note))
  if (out === undefined) world.terminal.printText(text)
  else await writeNewFile(out, text)
  world.terminal.printJson({ name, notes, ...(out === undefined ? { text } : { file: out }) })
  return EXIT.done
}
