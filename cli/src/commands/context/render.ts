import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import { type ParameterOptions, withParameterOptions } from '../../contexts/parameters.ts'
import { filledContext } from '../../contexts/user-data.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile, writeNewFile } from '../../files/new-file.ts'
import { rememberSecretFile } from '../../files/secret-files.ts'

interface RenderOptions extends ParameterOptions {
  readonly passphraseFile?: string
  readonly out?: string
}

const EXAMPLES = `
Examples:
  muster context render pool --set workers=8 --parameters secrets --out pool.context
  muster context render ./pool.context --parameters values

Use this for consumers that do not support parameters, such as old CernVM images. Machines that run muster-agent do
not need it: "muster machine apply" sends the values, and the machine remembers them.

The argument is read as a file if it is "-", ends in ".context" or ".yaml", or contains a slash. Anything else names a stored
context, as does OWNER/NAME if no such file exists.`

/** `muster context render` */
export function addContextRender(parent: Command, host: CommandHost): void {
  const command = withParameterOptions(parent.command('render'))
    .description('Print a context with its parameter values substituted')
    .argument('<context>', 'NAME, NAME@VERSION or a file path')
    .option('--passphrase-file <file>', 'Read the passphrase for a sealed context from a file ("-" for standard input)')
    .option('-o, --out <file>', 'Write the output to a new file readable only by you')
    .addHelpText('after', EXAMPLES)
  command.action((reference: string, options: RenderOptions) =>
    host.run(command, (deps) => render(deps, reference, options)),
  )
}

async function render(deps: CliDeps, reference: string, options: RenderOptions): Promise<ExitCode> {
  requireNewFile(options.out)
  const text = await filledContext(deps, reference, options)
  if (options.out === undefined) {
    deps.terminal.printText(text)
    deps.terminal.printJson({ text })
  } else {
    await writeNewFile(options.out, text)
    await rememberSecretFile(deps, options.out)
    deps.terminal.printJson({ file: options.out })
  }
  return EXIT.done
}
