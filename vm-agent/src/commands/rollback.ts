import { printable } from '@muster/protocol/encoding/printable.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import type { ContextReference } from '@muster/protocol/wire/machines.ts'
import { type CommandIo, print, printJson, warn } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { recoveryLines } from '../apply/report-lines.ts'
import { nothingToRollBack, previewRollback, type RollbackPreview, rollbackApply } from '../apply/rollback.ts'
import { contextWords } from '../console/words.ts'
import { runCommand } from './command-error.ts'
import { applyDepsFor, decodeSeconds, type MachineOptions, withMachineOptions } from './machine-options.ts'

interface RollbackFlags extends MachineOptions {
  readonly dryRun?: boolean
  readonly json?: boolean
  readonly force?: boolean
  readonly wait: number
}

const NOTES = `
Takes back the last apply that changed something, or one that did not end. What cannot be undone (a script that ran on
the live system) is listed. Files that somebody has changed since are not touched without --force.
Exit codes: 0 done, 1 nothing to take back or changed since, 2 there is something (dry run), 70 the way back failed, 75 another apply is under way.`

/** Adds `rollback`: take the last apply back. */
export function registerRollback(program: Command, io: CommandIo): void {
  withMachineOptions(program.command('rollback').description('undo the last apply'))
    .option('--dry-run', 'show what would be taken back, and write nothing')
    .option('--force', 'also restore what was changed since the apply')
    .option('--wait <seconds>', 'how long to wait for another apply to end', decodeSeconds, 0)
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
  const { context, comesBack, paths, irreversible, changedSince } = preview
  return [
    `Would take back ${contextWords(context)}; the machine then has ${presentWords(comesBack)}.`,
    ...paths.map((path) => `~ ${path}`),
    ...irreversible.map((what) => `stays done: ${what}`),
    ...changedSince.map((path) => `changed since, needs --force: ${path}`),
  ].map(printable)
}

function presentWords(context: ContextReference | undefined): string {
  return context === undefined ? 'no context' : contextWords(context)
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
  for (const line of report.irreversible) print(io, line)
  print(
    io,
    `Taken back: ${report.contextName} (${report.contextDigest.slice(0, 12)}), ${countWords(report.paths.length, 'path')}.`,
  )
  print(io, `The machine has ${presentWords(report.present)} now.`)
  return EXIT.done
}
