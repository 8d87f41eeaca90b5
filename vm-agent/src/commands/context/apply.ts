import { type Change, countChanges, hasEffect } from '@muster/contexts/resources/change.ts'
import { renderChanges } from '@muster/contexts/resources/render-change.ts'
import { annotate } from '@muster/contexts/userdata/diagnostics/annotate.ts'
import { isError } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { usageLines } from '@muster/protocol/wire/machines/usage.ts'
import type { DecisionOptions } from '@muster/protocol/wire/orders/order-messages.ts'
import { decisionsOf } from '@muster/protocol/wire/orders/order-messages.ts'
import { type CommandIo, print, printJson, warn } from '@muster/runtime/commands/command-io.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { EXIT_BY_CODE } from '../../apply/apply-error.ts'
import type { ApplyReport } from '../../apply/apply-report.ts'
import { problemLines } from '../../apply/format-report.ts'
import { runCommand } from '../command-error.ts'
import { decodeSeconds, type MachineOptions, withMachineOptions } from '../machine-options.ts'
import { applierFor } from './applier.ts'
import { showProgress } from './apply-progress.ts'
import { diagnosticFacts } from './plan.ts'
import {
  type GivenContext,
  type ParameterFlags,
  readContext,
  readParameterFlags,
  withParameterOptions,
} from './read-context.ts'

/** Options of `apply` and `rollback`. */
export interface ApplyFlags extends MachineOptions, DecisionOptions {
  readonly dryRun?: boolean
  readonly json?: boolean
  readonly strict?: boolean
  readonly force?: boolean
  readonly wait: number
}

/** A context, and values for its parameters. */
interface FilledContext extends GivenContext {
  readonly parameters: Readonly<Record<string, string>>
  readonly isUndo?: boolean
}

const EXAMPLES = `
Examples:
  muster-agent apply --dry-run atlas.context     show what would change; writes nothing
  muster-agent apply atlas.context               configure this machine
  muster-agent apply --root /srv/tree - < a      configure a tree from standard input
  muster-agent apply pool.context --set workers=8 --parameters secrets
                                                 set parameters; the machine saves the values

Dry run symbols: + create, ~ change, - remove, > run, ? check.
Exit codes: 0 applied, 1 failed and rolled back, 2 changes pending (dry run), 3 partly applied, 64 usage error,
65 invalid context, 70 rollback failed, 75 another apply is in progress or agent version mismatch,
77 root required.

If the agent is running, it performs the apply with its cluster's values. Otherwise this command does.`

/** Registers `apply`, which applies a context or shows what it would change. */
export function registerApply(program: Command, io: CommandIo): void {
  const command = program
    .command('apply')
    .description('apply a context to this machine (or a tree), and check that it works')
    .argument('<file>', 'context file, or - for standard input')
  withParameterOptions(withApplyOptions(command))
    .option('--strict', 'treat warnings as errors, and fail if anything cannot be done')
    .option('--force', 'repair: also restore what has changed on the machine; with --rerun, run all scripts again')
    .addHelpText('after', EXAMPLES)
    .action((file: string, flags: ApplyFlags & ParameterFlags) =>
      runCommand(io, flags.json === true, async () => {
        const context = await readContext(io, file)
        const given = { ...context, parameters: await readParameterFlags(io, context, flags) }
        return applyOrPreview(io, file, given, flags)
      }),
    )
}

/** Adds the options that `apply` and `rollback` share. */
export function withApplyOptions(command: Command): Command {
  return withMachineOptions(command)
    .option('--dry-run', 'show what would change without writing anything')
    .option('--rerun', 'run scripts again that have changed or failed, or whose context returns')
    .option('--no-rerun', 'accept those scripts without running them')
    .option(
      '--erase <disk>',
      'allow formatting this disk although it holds data; can be repeated',
      (disk, others: string[] = []) => [...others, disk],
    )
    .option('--wait <seconds>', 'how long to wait for another apply to finish', decodeSeconds, 0)
    .option('--json', 'print JSON')
}

/** Applies a context, or previews it for `--dry-run`, and prints the result. @param file - its name in diagnostics */
export function applyOrPreview(
  io: CommandIo,
  file: string,
  given: FilledContext,
  flags: ApplyFlags,
): Promise<ExitCode> {
  return flags.dryRun === true ? dryRun(io, file, given, flags) : apply(io, file, given, flags)
}

async function dryRun(io: CommandIo, file: string, given: FilledContext, flags: ApplyFlags): Promise<ExitCode> {
  const preview = await (await applierFor(io, flags)).preview(requestOf(io, given, flags))
  const { changes, diagnostics, notDone, skipped, warnings, prompts, parameters } = preview
  if (flags.json === true) {
    const listed = changes?.map(changeFacts)
    printJson(io, {
      diagnostics: diagnostics.map(diagnosticFacts),
      changes: listed ?? null,
      notDone,
      skipped,
      warnings,
      prompts,
      parameters,
    })
  } else {
    io.errors.write(annotate(diagnostics, given.text, { file }))
    if (preview.overview !== undefined) io.output.write(`${preview.overview.join('\n')}\n\n`)
    if (changes !== undefined) io.output.write(renderChanges(changes))
    for (const line of problemLines(preview)) print(io, line)
  }
  if (changes === undefined) return EXIT.badInput
  if (flags.strict === true && notDone.length > 0) return EXIT.notPermitted
  if (hasEffect(changes)) return EXIT.differences
  return notDone.length > 0 || diagnostics.some(isError) ? EXIT.partial : EXIT.done
}

async function apply(io: CommandIo, file: string, given: FilledContext, flags: ApplyFlags): Promise<ExitCode> {
  const applier = await applierFor(io, flags)
  const progress = flags.json === true ? undefined : showProgress(io)
  const report = await applier.apply({
    ...requestOf(io, given, flags),
    waitSeconds: flags.wait,
    onWait: (holder) => warn(io, `Waiting up to ${flags.wait} s: ${holder} holds the lock.`),
    ...(progress === undefined ? {} : { onProgress: progress.show }),
  })
  progress?.end()
  if (flags.json === true) {
    printJson(io, reportFacts(report))
  } else {
    io.errors.write(annotate(report.diagnostics, given.text, { file }))
    for (const line of [...report.lines, ...usageLines(report.usage)]) print(io, line)
  }
  return exitOf(report)
}

function exitOf(report: ApplyReport): ExitCode {
  if (report.summary.outcome === 'rollback-failed') return EXIT_BY_CODE['rollback-failed']
  if (report.summary.outcome === 'partial') return EXIT.partial
  if (report.summary.outcome === 'waiting') return EXIT.tryAgain
  return report.error === undefined ? EXIT.done : EXIT_BY_CODE[report.error.code]
}

function requestOf(io: CommandIo, given: FilledContext, flags: ApplyFlags) {
  return {
    text: given.text,
    found: given.diagnostics,
    context: given.reference,
    parameters: given.parameters,
    isStrict: flags.strict === true,
    isForced: flags.force === true,
    isUndo: given.isUndo === true,
    decisions: decisionsOf(flags),
    signal: io.signal,
  }
}

function changeFacts(change: Change) {
  const { action, address, kind, summary, undo, notes } = change
  return { action, address, kind, summary, undo, notes }
}

/** Builds the JSON report. It omits the resources, which contain secrets. */
function reportFacts(report: ApplyReport) {
  const { context, summary, diagnostics, changes, notDone, warnings, runs, recovery, waitingFor, error } = report
  return {
    context,
    summary,
    counts: countChanges(changes),
    changes: changes.map(changeFacts),
    diagnostics: diagnostics.map(diagnosticFacts),
    notDone,
    skipped: report.skipped,
    warnings,
    usage: report.usage,
    runs,
    recovery: recovery ?? null,
    waitingFor,
    error: error ?? null,
  }
}
