import { withoutDetails } from '@muster/contexts/resources/describe.ts'
import { formatReview } from '@muster/contexts/review/format-review.ts'
import { reviewContext } from '@muster/contexts/review/review-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { annotate } from '@muster/contexts/userdata/diagnostics/annotate.ts'
import { type Diagnostic, isError } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { type CommandIo, print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { runCommand } from '../command-error.ts'
import { applierFor } from './applier.ts'
import { type ParameterFlags, readContext, readParameterFlags, withParameterOptions } from './read-context.ts'

interface PlanFlags extends ParameterFlags {
  readonly root: string
  readonly json?: boolean
  readonly details?: boolean
  readonly strict?: boolean
}

const EXAMPLES = `
Examples:
  muster-agent plan atlas.context               list the resources that this context declares
  muster-agent plan --json - < atlas.context    the same as JSON

Exit codes: 0 the whole context is usable, 65 parts of it are skipped (with --strict: it has problems).`

/** Registers `plan`, which lists a context's resources and problems. It reads only the machine's facts. */
export function registerPlan(program: Command, io: CommandIo): void {
  const command = program
    .command('plan')
    .description('list the resources that a context declares, and any problems')
    .argument('<file>', 'context file, or - for standard input')
  withParameterOptions(command)
    .option('--root <dir>', "read the machine's facts from the tree at DIR", '/')
    .option('--strict', 'treat warnings as errors')
    .option('--details', 'also show the modes, sizes and settings of files')
    .option('--json', 'print JSON')
    .addHelpText('after', EXAMPLES)
    .action((file: string, flags: PlanFlags) => runCommand(io, flags.json === true, () => plan(io, file, flags)))
}

async function plan(io: CommandIo, file: string, flags: PlanFlags) {
  const { root, strict: isStrict = false, json: isJson = false } = flags
  const given = await readContext(io, file)
  const parameters = await readParameterFlags(io, given, flags)
  const applier = await applierFor(io, { root })
  const request = { text: given.text, found: given.diagnostics, parameters, isStrict, signal: io.signal }
  const { diagnostics, resources, isUsable, overview, waitingFor } = await applier.plan(request)
  const hasErrors = diagnostics.some(isError)
  const { items } = reviewContext(decodeContext(given.text), { values: new Map(Object.entries(parameters ?? {})) })
  const review = { items, warnings: [] }
  if (isJson) {
    const { digest } = given.reference
    printJson(io, { digest, isUsable, diagnostics: diagnostics.map(diagnosticFacts), resources, waitingFor, review })
  } else {
    io.errors.write(annotate(diagnostics, given.text, { file }))
    if (isUsable) io.output.write(`${overview.join('\n')}\n\n`)
    for (const { summary } of resources) print(io, flags.details === true ? summary : withoutDetails(summary))
    const code = formatReview(review)
    if (code !== undefined) io.output.write(`${code}\n\n`)
    for (const missing of waitingFor) print(io, `waiting for ${missing}`)
    const rest = hasErrors ? '; parts with errors are skipped' : ''
    print(io, isUsable ? `${resources.length} resources${rest}.` : 'This context cannot be used.')
  }
  return hasErrors ? EXIT.badInput : EXIT.done
}

/** Converts a diagnostic for JSON output. */
export function diagnosticFacts(one: Diagnostic) {
  const { severity, code, message, hint, span } = one
  const position = { line: span.start.line, column: span.start.column }
  return { severity, code, message, ...(hint === undefined ? {} : { hint }), ...position }
}
