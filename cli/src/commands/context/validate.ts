import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import {
  type CheckedContext,
  checkContext,
  diagnosticJson,
  isValid,
  showDiagnostics,
} from '../../contexts/check-context.ts'
import type { CliDeps } from '../../deps.ts'
import { STANDARD_INPUT } from '../../files/text-file.ts'

interface ValidateOptions {
  readonly annotate?: boolean
  readonly strict?: boolean
}

const EXAMPLES = `
Examples:
  muster context validate atlas.context
  muster context validate --strict --annotate *.context
  curl -s https://example.org/user-data | muster context validate -

Problems are printed as FILE:LINE:COLUMN: severity[code]: message. A machine skips settings that have errors and
applies the rest. Exits with 0 if nothing would be skipped, otherwise with 65.`

/** `muster context validate` */
export function addContextValidate(parent: Command, host: CommandHost): void {
  const command = parent
    .command('validate')
    .description('Validate context files offline')
    .argument('<file...>', 'Context files, plain or gzipped ("-" for standard input)')
    .option('--annotate', 'Show the source line of each problem')
    .option('--strict', 'Treat warnings as errors')
    .addHelpText('after', EXAMPLES)
  command.action((files: readonly string[], options: ValidateOptions) =>
    host.run(command, (deps) => validate(deps, files, options)),
  )
}

async function validate(deps: CliDeps, files: readonly string[], options: ValidateOptions): Promise<ExitCode> {
  if (files.filter((file) => file === STANDARD_INPUT).length > 1) {
    throw new CliError('usage', 'Standard input can only be read once')
  }
  const checked: CheckedContext[] = []
  for (const file of files) checked.push(await checkContext(deps, file, options))
  for (const context of checked) {
    if (context.diagnostics.length > 0) deps.terminal.print(showDiagnostics(deps, context, options.annotate === true))
    else deps.terminal.note(`${context.file}: no problems`)
  }
  deps.terminal.printJson({ isValid: checked.every(isValid), files: checked.map(fileJson) })
  return checked.every(isValid) ? EXIT.done : EXIT.badInput
}

function fileJson(context: CheckedContext): Readonly<Record<string, unknown>> {
  const { file, heading, diagnostics } = context
  return { file, ...heading, isValid: isValid(context), diagnostics: diagnostics.map(diagnosticJson) }
}
