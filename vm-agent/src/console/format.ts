import { printable } from '@muster/protocol/encoding/printable.ts'
import {
  formatApplyCounts,
  formatInterruptedApply,
  type InterruptedApply,
  interruptedApply,
  needsDecision,
  waitsForValues,
} from '@muster/protocol/format/apply-result.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { ApplySummary, ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { formatMembership, type MeshView } from '../cluster/mesh-view.ts'
import { PROBLEM_HINTS } from '../pairing/connection-problem.ts'
import type { UserDataView } from '../user-data/user-data-view.ts'
import type { ActivityView, ConsoleView, OutageView } from './view.ts'

const SECOND = 1000
/** Clock skew above which the console warns. It breaks certificates and makes log times misleading. */
const SKEW_WARNING_MS = 2 * MINUTE_MS

/** Sanitizes text for a terminal. Names from the network or from files could contain escape sequences. */
export function safeText(text: string, isUnicode: boolean): string {
  const shown = printable(text)
  return isUnicode ? shown : shown.replaceAll(/[^\x20-\x7e]/gu, '?')
}

/** Wraps text into lines of at most `width` characters, splitting longer words. */
export function wrap(text: string, width: number): readonly string[] {
  const lines: string[] = []
  let line = ''
  for (const token of text.split(' ').flatMap((long) => pieces(long, width))) {
    if (line !== '' && line.length + 1 + token.length > width) {
      lines.push(line)
      line = token
    } else line = line === '' ? token : `${line} ${token}`
  }
  return line === '' ? lines : [...lines, line]
}

function pieces(token: string, width: number): readonly string[] {
  return token.length <= width ? [token] : [token.slice(0, width), ...pieces(token.slice(width), width)]
}

/** Formats the remaining time in minutes, rounded up, or in seconds during the last minute. */
export function countdown(ms: number): string {
  if (ms > MINUTE_MS) return formatCount(Math.ceil(ms / MINUTE_MS), 'minute')
  return formatCount(Math.max(0, Math.ceil(ms / SECOND)), 'second')
}

/** How long until `countdown` of this duration changes. */
export function countdownStepMs(ms: number): number {
  const unit = ms > MINUTE_MS ? MINUTE_MS : SECOND
  const rest = ms % unit
  return rest <= 0 ? unit : rest
}

/** Formats a context's name and version, or the start of its digest if it has no name. */
export function formatContext(context: ContextReference): string {
  const name = context.name === '' ? context.digest.slice(0, 12) : context.name
  return context.version === undefined ? name : `${name}, version ${context.version}`
}

/** Formats the machine's context, and whether new versions are applied automatically. */
export function formatCurrentContext(body: {
  readonly context: ContextReference | undefined
  readonly isFollowing: boolean
}): string {
  if (body.context === undefined) return 'none yet'
  return `${formatContext(body.context)}${body.isFollowing ? '; updates automatically' : ''}`
}

const OUTCOMES: Readonly<Record<ApplySummary['outcome'], string>> = {
  applied: 'applied',
  unchanged: 'nothing to change',
  partial: 'PARTLY APPLIED',
  'rolled-back': 'FAILED and rolled back',
  'rollback-failed': 'FAILED, and could not be fully rolled back',
  refused: 'refused, nothing was changed',
  undone: 'undone by its owner',
  waiting: 'waiting for other machines in the cluster',
}

/** Message for a context that is missing a required parameter. */
export const MISSING_PARAMETER_MESSAGE =
  'a parameter is missing, so nothing was changed. The owner can set it on this machine\'s page, or with "muster machine apply".'

/** Shown while an automatic update waits for the owner. */
export const NEEDS_DECISION_MESSAGE =
  'an update waits for a decision. The owner can make it on this machine\'s page, or with "muster machine apply".'

/** Formats the result of an apply as one sentence. */
export function formatApply(summary: ApplySummary): string {
  const interrupted = interruptedApply(summary)
  if (interrupted !== undefined) return interruptedTimes(interrupted)
  if (needsDecision(summary)) return NEEDS_DECISION_MESSAGE
  if (waitsForValues(summary)) return MISSING_PARAMETER_MESSAGE
  const parts = [OUTCOMES[summary.outcome]]
  if (summary.errorCode !== undefined) parts.push(`(${summary.errorCode})`)
  return `${parts.join(' ')}: ${formatApplyCounts(summary)}`
}

/** Maximum number of failed steps on the console. */
const MAX_NOT_DONE = 3

/** Formats what the last apply did not do, and how to use the machine, as labeled rows. */
export function formatResult({ result }: Pick<ConsoleView, 'result'>): readonly (readonly [string, string])[] {
  const { notDone = [], usage = [] } = result ?? {}
  return [
    ...notDone.slice(0, MAX_NOT_DONE).map((reason) => ['Not done', reason] as const),
    ...(notDone.length > MAX_NOT_DONE ? [['', 'Run "muster-agent status" to see the rest.'] as const] : []),
    ...usage.flatMap(({ label, text }, index) => [
      [index === 0 ? 'Usage' : '', `${label}:`] as const,
      ['', text] as const,
    ]),
  ]
}

function interruptedTimes(interrupted: InterruptedApply): string {
  const { startedAt, takenBackAt } = interrupted
  const begun = startedAt === undefined ? '' : `started ${formatTime(startedAt)}, `
  return `FAILED. ${formatInterruptedApply(interrupted)} (${begun}restarted ${formatTime(takenBackAt)})`
}

/** Formats the state of the user-data context in one or two sentences. */
export function formatUserData(view: UserDataView): string {
  switch (view.phase) {
    case 'applying':
      if (view.total === 0) return 'being applied'
      return `being applied, ${view.done} of ${view.total}${view.detail === undefined ? '' : `: ${view.detail}`}`
    case 'applied':
      return formatApply(view.summary)
    case 'failed': {
      const again = view.isTriedAgain ? 'It will be retried at the next start.' : 'It will not be retried.'
      return ['NOT APPLIED:', sentence(view.message), view.hint ?? '', again].filter((part) => part !== '').join(' ')
    }
  }
}

function sentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`
}

/** Formats the current activity of a paired machine. */
export function formatActivity(activity: ActivityView): string {
  switch (activity.step) {
    case 'idle':
      return 'waiting for its owner'
    case 'undoing':
      return `rolling back ${activity.context}`
    case 'applying':
      // The number of steps is not known until planning is done.
      return `applying ${activity.context}${activity.total === 0 ? '' : `, ${activity.done} of ${activity.total}`}`
  }
}

/** Formats the cause of a coordinator outage and what to do. Set `hasCountdown` only for outputs that are redrawn. */
export function formatOutage(outage: OutageView, view: ConsoleView, hasCountdown: boolean): readonly string[] {
  const { retryInMs, problem } = outage
  const time = problem.cause === 'clock' ? [`This machine's clock reads ${formatTime(isoTime(view.now))}.`] : []
  const again = retryInMs === undefined ? 'Retrying now.' : `Retrying in ${countdown(retryInMs)}.`
  const promise =
    view.body.kind === 'offline' ? 'The PIN appears once the agent connects.' : 'The agent retries automatically.'
  return [problem.detail, ...time, PROBLEM_HINTS[problem.cause], hasCountdown ? `${again} ${promise}` : promise]
}

const REFUSAL_HINTS: Readonly<Record<string, string>> = {
  'token-used':
    'Another machine already used this join token, perhaps the one this machine was cloned from. Use a new token.',
  'token-expired': 'The join token has expired. Use a new token.',
  'token-unknown': 'The join token was not issued by this cluster. Use a new token.',
  'slot-superseded': 'Another machine has replaced this one. Use a new join token, or delete this machine.',
  'certificate-revoked': 'This machine was removed from the cluster.',
}

/** Returns advice for a machine that its cluster rejected; undefined if the cause is self-explanatory. */
export function refusalHint(cluster: MeshView | undefined): string | undefined {
  return cluster?.phase === 'refused' ? REFUSAL_HINTS[cluster.cause] : undefined
}

/** Formats the machine's coordinator and cluster state as labeled values. */
export function formatConnections(view: ConsoleView): readonly (readonly [label: string, value: string])[] {
  const rows: (readonly [string, string])[] = []
  if (view.coordinatorUrl !== undefined) rows.push(['Coordinator', `${view.coordinatorUrl} ${formatLinkState(view)}`])
  if (view.cluster !== undefined) rows.push(['Cluster', formatMembership(view.cluster)])
  const hint = refusalHint(view.cluster)
  if (hint !== undefined) rows.push(['', hint])
  if (view.assignment !== undefined) {
    rows.push(['Assigned', view.assignment.context])
  }
  if (view.assignment?.draining !== undefined) rows.push(['Draining', view.assignment.draining])
  if (view.waitingFor.length > 0) rows.push(['Waiting for', view.waitingFor.join(', ')])
  return rows
}

function formatLinkState({ body }: ConsoleView): string {
  switch (body.kind) {
    case 'starting':
      return '(requesting a PIN)'
    case 'offline':
      return '(NOT REACHABLE)'
    case 'pin':
    case 'completing':
    case 'paired':
      return body.outage === undefined ? '(reachable)' : '(NOT REACHABLE)'
    case 'pausing':
      return '(reachable)'
    case 'forgotten':
      return '(has removed this machine)'
    case 'member':
    case 'alone':
    case 'stopped':
      return ''
  }
}

/** Formats a clock skew warning; undefined if the skew is small or unknown. */
export function formatClockSkew(skewMs: number | undefined): string | undefined {
  if (skewMs === undefined || Math.abs(skewMs) < SKEW_WARNING_MS) return undefined
  const amount = Math.abs(skewMs) < 2 * 60 * MINUTE_MS ? countdown(Math.abs(skewMs)) : hours(Math.abs(skewMs))
  return `This machine's clock is ${amount} ${skewMs > 0 ? 'behind' : 'ahead'}. Set it, or enable NTP.`
}

function hours(ms: number): string {
  const total = Math.round(ms / (60 * MINUTE_MS))
  return total < 48 ? formatCount(total, 'hour') : formatCount(Math.round(total / 24), 'day')
}

/** Formats the facts that identify the machine as labeled values. */
export function formatMachineFacts(view: ConsoleView): readonly (readonly [label: string, value: string])[] {
  const { facts } = view
  const network = [facts.addresses.slice(0, 3).join(' ') || 'no address yet', facts.mac].filter(Boolean).join('  ')
  const rows: (readonly [string, string])[] = [
    ['Machine', facts.hostname],
    ['System', `${facts.os}, ${facts.architecture}`],
    ['Network', network],
  ]
  if (facts.machineUuid !== undefined) rows.push(['UUID', facts.machineUuid])
  if (facts.image !== undefined) rows.push(['Image', facts.image])
  rows.push(['Size', `${formatCount(facts.cpus, 'CPU')}, ${(facts.memoryMiB / 1024).toFixed(1)} GiB of memory`])
  return rows
}
