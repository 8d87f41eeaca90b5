import { formatProgramAddress } from '@muster/contexts/plan/program-name.ts'
import { countChanges } from '@muster/contexts/resources/change.ts'
import { renderChange } from '@muster/contexts/resources/render-change.ts'
import { type Diagnostic, isError } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { ApplyReport } from './apply-report.ts'
import { describeRun } from './programs/program-output.ts'

/** Maximum number of lines per report section. The rest are summarized as a count. */
const MAX_LINES = 40

const OUTCOME: Readonly<Record<ApplyReport['summary']['outcome'], string>> = {
  applied: 'Applied',
  unchanged: 'Nothing to change',
  'rolled-back': 'Failed and rolled back: the machine is unchanged',
  'rollback-failed': 'Failed, and some changes could not be rolled back',
  refused: 'Refused: nothing was changed',
  undone: 'Undone: the machine is back in its previous state',
  waiting: 'Waiting: the agent will apply the context once the cluster provides the missing values',
}

/** Formats a report as lines: changes, skipped items, problems and a summary. Contains no secrets. */
export function reportLines(report: Omit<ApplyReport, 'lines'>): readonly string[] {
  const { summary, error } = report
  const lines: string[] = []
  if (report.recovery !== undefined) lines.push(...recoveryLines(report.recovery))
  const made = report.changes.filter((change) => change.action !== 'none')
  if (summary.outcome === 'applied') lines.push(...bounded(made.flatMap((change) => renderChange(change).split('\n'))))
  lines.push(...report.runs.map((run) => `${formatProgramAddress(run.address)} ${describeRun(run)}`))
  lines.push(...bounded(report.diagnostics.filter(isError).map(leftOutLine)))
  lines.push(...bounded(report.notDone.map((one) => `not done: ${one.address}: ${one.reason}`)))
  lines.push(...bounded(report.warnings.map((one) => `warning: ${one.address}: ${one.message} [${one.code}]`)))
  lines.push(...report.waitingFor.map((text) => `waiting for ${text}`))
  if (error !== undefined) lines.push(`error: ${error.message} [${error.code}]`)
  if (error?.hint !== undefined) lines.push(`hint: ${error.hint}`)
  lines.push(`${OUTCOME[summary.outcome]}.${sumOf(report)}`)
  return lines
}

/** Formats a part of the context that was ignored because of an error. */
function leftOutLine({ message, code, span }: Diagnostic): string {
  return `not done: line ${span.start.line}: ${printable(message)} [${code}]`
}

function sumOf(report: Omit<ApplyReport, 'lines'>): string {
  const { summary } = report
  const counts = countChanges(report.changes)
  const parts = summary.outcome === 'applied' ? [`${summary.changes} changed`, `${counts.none} unchanged`] : []
  if (summary.notDone > 0) parts.push(`${summary.notDone} not done`)
  if (summary.warnings > 0) parts.push(formatCount(summary.warnings, 'warning'))
  parts.push(`${(summary.durationMs / 1000).toFixed(2)} s`)
  return ` ${parts.join(', ')}.`
}

/** Formats the recovery of an interrupted apply. */
export function recoveryLines(recovery: NonNullable<ApplyReport['recovery']>): readonly string[] {
  const what = `An apply of context ${recovery.contextDigest.slice(0, 12)} was interrupted`
  if (recovery.isComplete) {
    return [`${what}; all its changes were rolled back first.`, ...recovery.problems.map((text) => `  ${text}`)]
  }
  return [`${what}, and some of its changes could not be rolled back:`, ...recovery.problems.map((text) => `  ${text}`)]
}

function bounded(lines: readonly string[]): readonly string[] {
  if (lines.length <= MAX_LINES) return lines
  return [...lines.slice(0, MAX_LINES), `… and ${lines.length - MAX_LINES} more`]
}
