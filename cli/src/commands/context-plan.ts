import type { ContextHeading } from '@muster/contexts/userdata/heading.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { checkContext, diagnosticJson, invalidContext, isValid, reportDiagnostics } from '../checked-context.ts'
import type { CommandHost } from '../command-host.ts'
import { type ParameterOptions, withParameterOptions } from '../context-parameters.ts'
import { resourceJson, showPlan } from '../shown-plan.ts'
import type { CliWorld } from '../world.ts'

interface PlanOptions extends ParameterOptions {
  readonly strict?: boolean
}

const EXAMPLES = `
Examples:
  muster context plan atlas.context
  muster context plan pool.context --set workers=8   parameters without a value have an example
  muster context plan --json atlas.context | jq '.resources[].address'

What has an error is left out (exit code 65). The plan is for a machine of no special kind; the machine itself shows the differences when it is paired.`

/** `muster context plan` */
export function addContextPlan(parent: Command, host: CommandHost): void {
  const command = withParameterOptions(parent.command('plan'))
    .description('show what a context wants a machine to have, secrets masked')
    .argument('<file>', 'a file, plain or gzip; "-" is standard input')
    .option('--strict', 'warnings count as errors')
    .addHelpText('after', EXAMPLES)
  command.action((file: string, options: PlanOptions) => host.run(command, (world) => plan(world, file, options)))
}

async function plan(world: CliWorld, file: string, options: PlanOptions): Promise<ExitCode> {
  const context = await checkContext(world, file, options)
  if (!world.terminal.isJson) reportDiagnostics(world, context)
  const resources = context.plan?.resources ?? []
  world.terminal.printJson({
    file: context.file,
    ...context.heading,
    contextDigest: context.plan?.contextDigest,
    diagnostics: context.diagnostics.map(diagnosticJson),
    resources: resources.map(resourceJson),
  })
  if (context.plan === undefined) throw invalidContext(context)
  showHeading(world, context.heading)
  showPlan(world, context.plan)
  return isValid(context) ? EXIT.done : EXIT.badInput
}

function showHeading(world: CliWorld, heading: ContextHeading | undefined): void {
  if (heading === undefined) return
  world.terminal.print(world.terminal.paint('bold', printable(heading.title)))
  if (heading.description !== '') world.terminal.print(printable(heading.description))
  world.terminal.print('')
}
