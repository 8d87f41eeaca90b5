import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import { type CommandIo, print, printJson, warn } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { recoveryLines } from '../../apply/format-report.ts'
import { nothingToRollBack, previewRollback, type RollbackPreview, rollbackApply } from '../../apply/rollback.ts'
import { formatContext } from '../../console/format.ts'
import { runCommand } from '../command-error.ts'
import { applyDepsFor, decodeSeconds, type MachineOptions, withMachineOptions } from '../machine-options.ts'

interface RollbackFlags extends MachineOptions {
  readonly dryRun?: boolean
  readonly json?: boolean
  readonly force?: boolean
  readonly wait: number
}

const NOTES = `
Rolls back the last apply that changed something, or an interrupted one. Anything that cannot be undone (such as a
script that ran on the live system) is listed. Files modified after the apply are not touched without --force.

Exit codes: 0 success, 1 nothing to roll back or files were modified, 2 changes pending (dry run),
70 rollback failed, 75 another apply is in progress.`

/** Registers `rollback`, which reverts the last apply. */
export function registerRollback(program: Command, io: CommandIo): void {
  withMachineOptions(program.command('rollback').description('undo the last apply'))
    .option('--dry-run', 'show what would be rolled back without writing anything')
    .option('--force', 'also restore files that were modified after the apply')
    .option('--wait <seconds>', 'how long to wait for another apply to finish', decodeSeconds, 0)
    .option('--json', 'print JSON')
    .addHelpText('after', NOTES)
    .action((flags: RollbackFlags) =>
      runCommand(io, flags.json === true, () => (flags.dryRun === true ? dryRun(io, flags) : rollback(io, flags))),
    )
}

async function dryRun(io: CommandIo, flags: RollbackFlags) {
  const preview = await previewRollback(await applyDepsFor(io, flags))
  if (preview === undefined) throw nothingToRollBack()
  if (flags.json === true) printJson(io, { ...preview, comesBack: preview.comesBack ?? null })
  else for (const line of previewLines(preview)) print(io, line)
  return EXIT.differences
}

function previewLines(preview: RollbackPreview): readonly string[] {
  const { context, comesBack, paths, packages, irreversible, changedSince } = preview
  return [
    `Would roll back ${formatContext(context)}; the machine would then have ${formatOptionalContext(comesBack)}.`,
    ...paths.map((path) => `~ ${path}`),
    ...packages.removed.map((name) => `- package ${name}`),
    ...packages.reinstalled.map((name) => `+ package ${name}`),
    ...irreversible.map((what) => `cannot be undone: ${what}`),
    ...changedSince.map((path) => `modified after the apply, needs --force: ${path}`),
  ].map(printable)
}

function formatOptionalContext(context: ContextReference | undefined): string {
  return context === undefined ? 'no context' : formatContext(context)
}

async function rollback(io: CommandIo, flags: RollbackFlags) {
  const report = await rollbackApply(await applyDepsFor(io, flags), {
    waitSeconds: flags.wait,
    isForced: flags.force === true,
    onWait: (holder) => warn(io, `Waiting up to ${flags.wait} s: ${holder} holds the lock.`),
    signal: io.signal,
  })
  if (flags.json === true) {
    printJson(io, { ...report, recovery: report.recovery ?? null })
    return EXIT.done
  }
  if (report.recovery !== undefined) {
    for (const line of recoveryLines(report.recovery)) print(io, line)
    return EXIT.done
  }
  for (const copy of report.saved) print(io, printable(`modified file saved as: ${copy}`))
  for (const line of report.irreversible) print(io, line)
  print(
    io,
    `Rolled back: ${report.contextName} (${report.contextDigest.slice(0, 12)}), ${formatCount(report.paths.length, 'path')}.`,
  )
  print(io, `The machine now has ${formatOptionalContext(report.present)}.`)
  return EXIT.done
}
