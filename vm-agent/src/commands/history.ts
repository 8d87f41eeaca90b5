import { programName } from '@muster/contexts/plan/program-name.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { textTable } from '@muster/protocol/format/text-table.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import type { HistoryEntry, ProgramEnd } from '@muster/protocol/wire/order-messages.ts'
import { type CommandIo, print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { readApplyHistory } from '../apply/apply-history.ts'
import { contextWords } from '../console/words.ts'
import { CommandError, runCommand } from './command-error.ts'
import { applyDepsFor, type MachineOptions, withMachineOptions } from './machine-options.ts'

interface HistoryFlags extends MachineOptions {
  readonly json?: boolean
}

const HEAD = ['NUMBER', 'ENDED', 'WHAT', 'CONTEXT', 'OUTCOME', 'CHANGES', 'WARNINGS'] as const
const HELP = `
Examples:
  muster-agent history       the last 20 applies and undos, newest first
  muster-agent history 1     the newest in full: changes, warnings, and the last lines of each script
Exit codes: 0 done, 65 there is none of this number, 77 not permitted.`

/** Adds `history`: what was applied and undone here. Reads only. */
export function registerHistory(program: Command, io: CommandIo): void {
  withMachineOptions(program.command('history').description('show the last applies and undos'))
    .argument('[number]', 'show this one in full', decodeNumber)
    .option('--json', 'print JSON: all of them in full')
    .addHelpText('after', HELP)
    .action((number: number | undefined, flags: HistoryFlags) =>
      runCommand(io, flags.json === true, () => history(io, number, flags)),
    )
}

async function history(io: CommandIo, number: number | undefined, flags: HistoryFlags) {
  const entries = await readApplyHistory((await applyDepsFor(io, flags)).stateDirectory)
  const chosen = number === undefined ? entries : entries.slice(number - 1, number)
  if (number !== undefined && chosen.length === 0) throw noSuchEntry(number, entries.length)
  if (flags.json === true) printJson(io, chosen)
  else for (const line of number === undefined ? listLines(entries) : chosen.flatMap(entryLines)) print(io, line)
  return EXIT.done
}

function listLines(entries: readonly HistoryEntry[]): readonly string[] {
  if (entries.length === 0) return ['Nothing was applied here yet.']
  return textTable(
    HEAD,
    entries.map(({ kind, context, by, summary }, index) => [
      ...[`${index + 1}`, timeWords(summary.finishedAt), kind, `${contextWords(context)}${byWords(by)}`],
      ...[summary.outcome, `${summary.changes}`, `${summary.warnings + summary.notDone}`],
    ]),
  )
}

/** A guest who has given the order. */
function byWords(by: string | undefined): string {
  return by === undefined ? '' : ` by ${by}`
}

function entryLines({ kind, context, by, summary, changes, warnings, programs }: HistoryEntry): readonly string[] {
  const title = `${kind} of ${contextWords(context)}${byWords(by)}, ${summary.outcome} at ${timeWords(summary.finishedAt)}`
  const lines = [title, ...changes.flatMap((change) => change.split('\n')), ...warnings.map((one) => `warning: ${one}`)]
  return [...lines.map(printable), ...programs.flatMap(programLines)]
}

function programLines({ address, exitCode, isTimedOut, durationMs, lastLines }: ProgramEnd): readonly string[] {
  const end = isTimedOut ? 'stopped at its time limit' : `exit code ${exitCode ?? 'none: ended by a signal'}`
  const title = `${programName(address)}: ${end}, ${(durationMs / 1000).toFixed(1)} s${lastLines.length === 0 ? ', no output' : ''}`
  return [printable(title), ...lastLines.map((line) => `    ${printable(line)}`)]
}

function decodeNumber(value: string): number {
  const number = Number(value)
  if (Number.isInteger(number) && number > 0) return number
  throw new InvalidArgumentError('a whole number from 1 is expected.')
}

function noSuchEntry(number: number, count: number): CommandError {
  return new CommandError('not-found', `there is no apply ${number}; ${count} are remembered`, {
    hint: 'muster-agent history shows them all.',
  })
}
