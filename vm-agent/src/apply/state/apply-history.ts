import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { isChange } from '@muster/contexts/resources/change.ts'
import { formatResourceAddress } from '@muster/contexts/resources/describe.ts'
import { renderChange } from '@muster/contexts/resources/render-change.ts'
import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { INTERRUPTED, NOT_DONE_PREFIX, needsDecision } from '@muster/protocol/format/apply-result.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import type { ApplySummary } from '@muster/protocol/wire/machines/machines.ts'
import { HistoryEntry, type ProgramEnd } from '@muster/protocol/wire/orders/order-messages.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { Type } from 'typebox'
import type { ApplyReport, NotDone, ProgramRun, Recovery } from '../apply-report.ts'
import { formatWarning, leftOutLines, notDoneLine } from '../format-report.ts'
import { readState, writeStateText } from './state-text.ts'

const FILE = 'history.json'
const MAX_ENTRIES = 20
/** Maximum number of changes or warnings stored per entry. The summary has the full counts. */
const MAX_TEXTS = 100
const MAX_PROGRAMS = 30
const MAX_TEXT_CHARS = 400
const MAX_OUTPUT_LINES = 20
const MAX_LINE_CHARS = 200
/** How many bytes to read from the end of a program's output: enough for the last lines in UTF-8. */
const TAIL_BYTES = MAX_OUTPUT_LINES * MAX_LINE_CHARS * 4

const Stored = Type.Object({ version: Type.Literal(1), entries: Type.Array(HistoryEntry) })
const FORMAT = storedFormat('vm-agent/history', Stored, {
  recovery: 'Restore it from a backup, or move it out of the folder. It only lists the latest applies.',
})

/**
 * Reads the most recent applies and undos, newest first. Secrets are masked, but script output may contain some, so
 * show it only to users who may read the machine's context.
 * @throws {ApplyError} not-permitted
 */
export async function readApplyHistory(stateDirectory: string): Promise<readonly HistoryEntry[]> {
  return (await readState(join(stateDirectory, FILE), FORMAT))?.entries ?? []
}

/** Adds a finished apply to the history. @throws {ApplyError} */
export async function recordApply(
  stateDirectory: string,
  report: ApplyReport,
  kind: HistoryEntry['kind'] = 'apply',
): Promise<void> {
  const { context, summary, notDone, skipped, warnings, runs, error } = report
  await remember(stateDirectory, {
    ...{ kind, context, summary },
    changes: report.changes.filter(isChange).map(renderChange),
    warnings: [
      ...(error === undefined ? [] : [`${error.message} [${error.code}]`]),
      ...notDone.map(needsDecision(summary) ? formatOpenDecision : formatNotDone),
      ...leftOutLines(report),
      ...warnings.map(formatWarning),
      ...formatSkipped(skipped),
    ],
    programs: runs.slice(0, MAX_PROGRAMS).map(programEnd),
  })
}

function formatNotDone(step: NotDone): string {
  return `${notDoneLine(step)}${step.hint === undefined ? '' : `. ${printable(step.hint)}`}`
}

/** A machine's page shows this beside the button that decides it. The reason names its subject. */
function formatOpenDecision({ reason }: NotDone): string {
  return `${NOT_DONE_PREFIX}${printable(reason)}.`
}

function programEnd({ address, exitCode, isTimedOut, durationMs, outputPath }: ProgramRun): ProgramEnd {
  const ending = { address, isTimedOut, durationMs, lastLines: readLastLines(outputPath) }
  return exitCode === undefined ? ending : { ...ending, exitCode }
}

const DIGEST = /^[0-9a-f]{64}$/

/**
 * Adds the recovery of an interrupted apply or undo to the history.
 * @param now - epoch milliseconds
 * @throws {ApplyError}
 */
export async function recordRecovery(stateDirectory: string, recovery: Recovery, now: number): Promise<void> {
  const { contextName, contextDigest, startedAt, changesMade, isComplete, problems } = recovery
  // The journal was damaged, so the context is unknown.
  if (!DIGEST.test(contextDigest)) return
  const context = { name: contextName, digest: contextDigest }
  const summary: ApplySummary = {
    finishedAt: isoTime(now),
    outcome: isComplete ? 'rolled-back' : 'rollback-failed',
    changes: changesMade,
    // These counts and the time of the interruption were lost with the process.
    ...{ warnings: 0, notDone: 0, durationMs: 0 },
    errorCode: INTERRUPTED,
    startedAt: isoTime(startedAt),
  }
  await remember(stateDirectory, { kind: 'apply', context, summary, changes: [], warnings: problems, programs: [] })
}

interface NewEntry extends Omit<HistoryEntry, 'changes' | 'warnings'> {
  readonly changes: readonly string[]
  readonly warnings: readonly string[]
}

async function remember(stateDirectory: string, entry: NewEntry): Promise<void> {
  const bounded = { ...entry, changes: cut(entry.changes), warnings: cut(entry.warnings) }
  const entries = [bounded, ...(await readApplyHistory(stateDirectory))].slice(0, MAX_ENTRIES)
  await writeStateText(join(stateDirectory, FILE), `${JSON.stringify({ version: 1, entries }, null, 1)}\n`)
}

function cut(texts: readonly string[]): string[] {
  return texts.slice(0, MAX_TEXTS).map((text) => shorten(text, MAX_TEXT_CHARS))
}

/** Reads the last lines of a saved output file. */
export function readLastLines(path: string | undefined): string[] {
  if (path === undefined) return []
  let file: number
  try {
    file = openSync(path, 'r')
  } catch {
    // The file was deleted. The exit status is still known.
    return []
  }
  try {
    const { size } = fstatSync(file)
    const bytes = Buffer.alloc(Math.min(size, TAIL_BYTES))
    readSync(file, bytes, 0, bytes.length, size - bytes.length)
    const lines = bytes.toString('utf8').trimEnd().split('\n')
    return lines.slice(-MAX_OUTPUT_LINES).map((line) => shorten(printable(line.replaceAll('\t', '  ')), MAX_LINE_CHARS))
  } finally {
    closeSync(file)
  }
}

/** More steps than this with the same reason share one line, so that they do not bury the changes. */
const MAX_LISTED_SKIPS = 3

function formatSkipped(skipped: readonly { readonly address: string; readonly reason: string }[]): readonly string[] {
  return [...Map.groupBy(skipped, ({ reason }) => reason)].flatMap(([reason, steps]) =>
    steps.length > MAX_LISTED_SKIPS
      ? `skipped: ${formatResourceAddress(steps[0]?.address ?? '')} and ${steps.length - 1} more: ${reason}`
      : steps.map(({ address }) => `skipped: ${formatResourceAddress(address)}: ${reason}`),
  )
}
