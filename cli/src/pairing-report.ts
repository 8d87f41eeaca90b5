import { describeSize } from '@muster/clusters/planning/offer-words.ts'
import { CHANGE_SIGN } from '@muster/contexts/resources/render-change.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ProgressStep } from '@muster/protocol/orders/owned-machine.ts'
import { hasSucceeded } from '@muster/protocol/wire/apply-success.ts'
import type { ApplySummary } from '@muster/protocol/wire/machines.ts'
import type { Planned, Refused, WireChange } from '@muster/protocol/wire/order-messages.ts'
import type { Claim } from '@muster/protocol/wire/pairings.ts'
import { timeAgo } from './age.ts'
import { formatFields } from './table.ts'
import type { Style, Terminal } from './terminal.ts'
import type { CliWorld } from './world.ts'

const STYLE: Readonly<Record<WireChange['action'], Style>> = {
  create: 'green',
  update: 'yellow',
  remove: 'red',
  run: 'cyan',
}

const UNDO_NOTE: Readonly<Record<WireChange['undo'], string>> = {
  exact: '',
  'best-effort': '  (can be undone only in part)',
  none: '  (cannot be undone)',
}

/** The facts by which a person recognizes the machine in front of her. */
export function describeMachine(world: CliWorld, { facts, seenFrom }: Claim): string {
  return formatFields(world.terminal, [
    ['machine', facts.hostname],
    ['system', `${facts.os}, ${facts.architecture}`],
    ['size', describeSize(facts)],
    ['addresses', facts.addresses.join(', ') || undefined],
    ['seen from', seenFrom],
    ['MAC', facts.mac],
    ['UUID', facts.machineUuid],
    ['image', facts.image],
    ['agent', facts.agentVersion],
    ['booted', timeAgo(world, facts.bootedAt)],
  ])
}

/** Changes that applying would make, as reported by the machine. */
export function showPlan(terminal: Terminal, plan: Pick<Planned, 'changes' | 'total' | 'diagnostics'>): void {
  showProblems(terminal, plan.diagnostics)
  for (const { action, summary, undo } of plan.changes) {
    const sign = terminal.paint(STYLE[action], CHANGE_SIGN[action], 'errors')
    terminal.note(`${sign} ${printable(summary)}${UNDO_NOTE[undo]}`)
  }
  const total = plan.total ?? plan.changes.length
  terminal.note(total === 0 ? 'Nothing to change.' : `${counted(total, 'change')}.`)
}

/** Why the machine will not apply it. */
export function showRefusal(terminal: Terminal, refusal: Pick<Refused, 'diagnostics'>): void {
  showProblems(terminal, refusal.diagnostics)
}

/**
 * Shows steps as they end, numbered as the changes of the plan. What is as wanted already has no line.
 *
 * @param planned - number of changes
 */
export function showSteps(terminal: Pick<Terminal, 'note' | 'paint'>, planned = 0): (step: ProgressStep) => void {
  let shown = 0
  return (step) => {
    const { phase, changes } = step
    if (phase === 'started' || (phase === 'done' && changes === shown)) return
    const [index, total] = changes === undefined ? [step.index, step.total] : [changes, Math.max(changes, planned)]
    const place = `[${String(index).padStart(String(total).length)}/${total}]`
    const number = changes === shown ? ' '.repeat(place.length) : place
    shown = index
    const message = step.message === undefined ? '' : `: ${printable(step.message)}`
    const style: Style = phase === 'done' ? 'green' : phase === 'failed' ? 'red' : 'yellow'
    terminal.note(`${number} ${terminal.paint(style, phase, 'errors')} ${printable(step.address)}${message}`)
  }
}

/** The lines of a machine's report that plan, steps and summary do not tell already. A change with notes below it stays. */
export function newsOf(report: readonly string[]): readonly string[] {
  const isChange = (line = '') => Object.values(CHANGE_SIGN).some((sign) => line.startsWith(`${sign} `))
  const isNote = (line = '') => line.startsWith(' ')
  return report.filter((line, place) => {
    if (isChange(line)) return isNote(report[place + 1])
    if (line.startsWith('… and ')) return !isChange(report[place - 1])
    return !/^(Applied|Nothing to change)\. /.test(line)
  })
}

/** The end in one sentence. */
export function summarizeApply(terminal: Terminal, name: string, context: string, summary: ApplySummary): string {
  const machine = printable(name)
  const seconds = (summary.durationMs / 1000).toFixed(1)
  const rest = summary.notDone === 0 ? '' : `, ${summary.notDone} not done`
  const numbers = `${counted(summary.changes, 'change')}${rest}, ${counted(summary.warnings, 'warning')}, ${seconds} s`
  const { failures = 0 } = summary
  const but = failures === 0 ? '' : `, but ${counted(failures, 'step')} failed`
  switch (summary.outcome) {
    case 'applied':
      return `${terminal.paint(hasSucceeded(summary) ? 'green' : 'yellow', 'Applied')} ${printable(context)} to ${machine}${but}: ${numbers}.`
    case 'unchanged':
      return hasSucceeded(summary)
        ? `${machine} already matches ${printable(context)}.`
        : `${printable(context)} changed nothing on ${machine}${but}: ${numbers}.`
    case 'rolled-back':
      return `Applying ${printable(context)} to ${machine} failed; the machine is as it was before.`
    case 'rollback-failed':
      return `Applying ${printable(context)} to ${machine} failed, and could not be undone completely.`
    case 'refused':
      return `${machine} refused ${printable(context)}.`
    case 'undone':
      return `${machine} is as it was before ${printable(context)}.`
    case 'waiting':
      return `${machine} will apply ${printable(context)} as soon as the other machines of its cluster are there.`
  }
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

function showProblems(terminal: Terminal, problems: Planned['diagnostics']): void {
  for (const { severity, code, message, hint, line, column } of problems) {
    const place = line === 0 ? '' : `${line}:${column}: `
    terminal.note(`${place}${severity}[${printable(code)}]: ${printable(message)}`)
    if (hint !== undefined) terminal.note(`  hint: ${printable(hint)}`)
  }
}
