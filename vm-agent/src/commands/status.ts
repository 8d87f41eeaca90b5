import { printable } from '@muster/protocol/encoding/printable.ts'
import {
  formatApplyCounts,
  formatInterruptedApply,
  formatOutcome,
  interruptedApply,
  needsDecision,
  notDoneReasons,
  waitsForValues,
} from '@muster/protocol/format/apply-result.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import type { ApplySummary, ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import { usageLines } from '@muster/protocol/wire/machines/usage.ts'
import { type CommandIo, print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Command } from 'commander'
import { unlessNoContext } from '../apply/state/applied-contexts.ts'
import { type ApplyStatus, readApplyStatus } from '../apply/state/apply-status.ts'
import { readUsage } from '../apply/state/saved-usage.ts'
import type { AssignmentRecord, PendingMove } from '../assignment/assignment-state.ts'
import { readAssignment } from '../assignment/assignment-store.ts'
import { assignmentViewOf } from '../assignment/assignment-view.ts'
import type { ClusterStatus } from '../cluster/cluster-status.ts'
import { MISSING_PARAMETER_MESSAGE, NEEDS_DECISION_MESSAGE } from '../console/format.ts'
import { type AgentLocation, requestAgent, runningAgent } from '../control/control-client.ts'
import { AgentConnectionError } from '../control/control-errors.ts'
import type { StatusMessage } from '../control/messages.ts'
import { findCurrentLoan } from '../host/loan-record.ts'
import { formatLoan, type LoanView } from '../host/loan-view.ts'
import { cloneReason } from '../machine/detect-clone.ts'
import { type IdentityRecord, loadIdentity } from '../machine/identity-record.ts'
import { loadPairingRecord, type PairingRecord } from '../machine/pairing-record.ts'
import type { NetworkStatus } from '../network/network-status.ts'
import { ordersFor } from '../orders/orders-record.ts'
import { isFollowing } from '../orders/orders-state.ts'
import type { UpdateStatus } from '../update/update-status.ts'
import { readUserDataEntries, type UserDataEntry } from '../user-data/user-data-record.ts'
import { formatMoveStatus } from './cluster/format-move.ts'
import { networkSummary } from './cluster/format-network.ts'
import { runCommand } from './command-error.ts'
import { applyDepsFor, type MachineOptions, withMachineOptions } from './machine-options.ts'

/** Timeout for the agent's response. An agent that takes longer is considered hung. */
const RESPONSE_TIMEOUT_MS = 5_000

interface StatusFlags extends MachineOptions {
  readonly json?: boolean
}

/** Registers `status`, which shows the machine's pairing, cluster and apply state. */
export function registerStatus(program: Command, io: CommandIo): void {
  withMachineOptions(program.command('status').description('show pairing, context, last apply and journal'))
    .option('--json', 'print JSON')
    .action((flags: StatusFlags) => runCommand(io, flags.json === true, () => status(io, flags)))
}

async function status(io: CommandIo, flags: StatusFlags) {
  const deps = await applyDepsFor(io, flags)
  const { stateDirectory } = deps
  const usage = await readUsage(deps)
  const identity = await loadIdentity(stateDirectory)
  const pairing = await loadPairingRecord(stateDirectory)
  const apply = await readApplyStatus(stateDirectory)
  const orders = await readOrdersStatus(stateDirectory, pairing, apply.context)
  const userData = (await readUserDataEntries(stateDirectory)).at(-1)
  const assignment = await readAssignment(stateDirectory)
  const location = { stateDirectory }
  const agentPid = await runningAgent(location)
  const response = agentPid === undefined ? {} : await fetchStatus(location, io.signal)
  const cluster = response.status?.cluster ?? null
  const update = response.status?.update ?? null
  const network = response.status?.network ?? null
  const loan = await readLoan(stateDirectory, response.status)
  if (flags.json === true)
    printJson(io, {
      ...statusFacts(pairing, apply),
      orders: orders ?? null,
      agentPid: agentPid ?? null,
      agentProblem: response.problem ?? null,
      cluster,
      network,
      loan,
      assignment: assignmentFacts(assignment),
      update,
      identity: identityFacts(identity),
      userData: userData ?? null,
      usage,
    })
  else {
    const origin = [...identityLines(identity), ...userDataLines(userData, apply.lockHolder !== undefined)]
    for (const [label, text] of [
      ...agentLines(agentPid, response.problem),
      ...updateLines(update),
      ...clusterLines(cluster),
      ...networkLines(network),
      ...loanLines(loan),
      ...assignmentLines(assignment),
      ...origin,
      ...ordersLines(orders),
      ...statusLines(pairing, apply),
    ])
      print(io, `${(label === '' ? '' : `${label}:`).padEnd(13)}${text}`)
    for (const line of usageLines(usage)) print(io, line)
  }
  return EXIT.done
}

/** Without a running agent, the files show only that there is a loan. */
async function readLoan(stateDir: string, status: StatusMessage | undefined): Promise<LoanView | null> {
  if (status?.loan !== undefined) return status.loan
  const loan = await findCurrentLoan(stateDir)
  return loan === undefined ? null : { cluster: loan.cluster, owner: loan.owner, state: 'offline', isRunning: false }
}

function loanLines(loan: LoanView | null): readonly (readonly [string, string])[] {
  return loan === null ? [] : formatLoan(loan).map(([label, text]) => [label.toLowerCase(), text])
}

/** Why a running agent did not report its status. */
interface AgentProblem {
  readonly code: string
  readonly message: string
  readonly hint: string | null
}

/** The agent's response, or the reason for its absence. The state on disk is shown either way. */
interface AgentStatusResult {
  readonly status?: StatusMessage
  readonly problem?: AgentProblem
}

async function fetchStatus(location: AgentLocation, signal: AbortSignal): Promise<AgentStatusResult> {
  const limit = timeoutSignal(systemClock, RESPONSE_TIMEOUT_MS, signal)
  try {
    for await (const status of requestAgent(location, { command: 'status' }, limit.signal)) return { status }
    return {}
  } catch (error) {
    signal.throwIfAborted()
    if (limit.signal.aborted) return { problem: { code: 'silent', message: 'the agent is not responding', hint: null } }
    if (!(error instanceof AgentConnectionError) || error.code === 'not-permitted') throw error
    const { code, message, hint = null } = error
    return { problem: { code, message, hint } }
  } finally {
    limit.cancel()
  }
}

function statusFacts(pairing: PairingRecord | undefined, apply: ApplyStatus) {
  const paired =
    pairing === undefined
      ? null
      : {
          machineId: pairing.machineId,
          coordinatorUrl: pairing.coordinatorUrl,
          owner: pairing.owner.login,
          pairedAt: isoTime(pairing.pairedAt),
        }
  const { context, lastApply, previous, hasOpenJournal, lockHolder, stateDirectory } = apply
  return {
    paired,
    context: context ?? null,
    lastApply: lastApply ?? null,
    previous: previous ?? null,
    hasOpenJournal,
    lockHolder: lockHolder ?? null,
    stateDirectory,
  }
}

function clusterLines(status: ClusterStatus | null): readonly (readonly [string, string])[] {
  if (status === null) return []
  const lines: (readonly [string, string])[] = [['cluster', status.text]]
  if (status.hint !== null) lines.push(['', status.hint])
  const waitingFor = status.context?.waitingFor ?? []
  if (waitingFor.length > 0) lines.push(['waiting for', waitingFor.join(', ')])
  return lines
}

function networkLines(status: NetworkStatus | null): readonly (readonly [string, string])[] {
  return status === null ? [] : networkSummary(status).map((text, index) => [index === 0 ? 'network' : '', text])
}

function updateLines(status: UpdateStatus | null): readonly (readonly [string, string])[] {
  if (status === null) return []
  const { running, runs, text, hint, checkedAt } = status
  const checked = checkedAt === null ? '' : ` (checked at ${formatTime(checkedAt)})`
  const lines: (readonly [string, string])[] = [
    ['version', runs === 'baked' ? `${running}, from the image` : running],
    ['update', `${text}${checked}`],
  ]
  return hint === null ? lines : [...lines, ['', hint]]
}

function agentLines(
  pid: number | undefined,
  problem: AgentProblem | undefined,
): readonly (readonly [string, string])[] {
  const line = ['agent', pid === undefined ? 'not running' : `running as process ${pid}`] as const
  if (problem === undefined) return [line]
  const { message, hint } = problem
  return [line, ['', `NO RESPONSE: ${printable(message)}`], ...(hint === null ? [] : [['', hint] as const])]
}

function endOf(summary: ApplySummary): string {
  const { outcome, finishedAt } = summary
  if (needsDecision(summary)) return NEEDS_DECISION_MESSAGE
  if (waitsForValues(summary)) return MISSING_PARAMETER_MESSAGE
  const interrupted = interruptedApply(summary)
  if (interrupted !== undefined)
    return `${outcome} at ${formatTime(finishedAt)}. ${formatInterruptedApply(interrupted)}`
  return `${formatOutcome(outcome)} at ${formatTime(finishedAt)}, ${formatApplyCounts(summary)}`
}

function statusLines(pairing: PairingRecord | undefined, apply: ApplyStatus): readonly (readonly [string, string])[] {
  const { lastApply, previous, stateDirectory } = apply
  const lines: (readonly [string, string])[] = [['paired', pairingText(pairing)]]
  if (lastApply === undefined) {
    lines.push(['last apply', 'none'])
  } else {
    lines.push(['context', apply.context === undefined ? 'none' : nameOf(apply.context)])
    lines.push([
      'last apply',
      `${lastApply.kind === 'undo' ? `back to ${nameOf(lastApply.context)},` : nameOf(lastApply.context)} ${endOf(lastApply.summary)}`,
    ])
    for (const reason of notDoneReasons(lastApply.warnings)) lines.push(['not done', printable(reason)])
  }
  if (previous !== undefined) lines.push(['rollback', `would return to ${nameOf(previous)}`])
  if (apply.hasOpenJournal)
    lines.push(['journal', 'an apply was interrupted; the next apply or rollback reverts it first'])
  if (apply.lockHolder !== undefined) lines.push(['lock', `held by ${apply.lockHolder}`])
  lines.push(['state', stateDirectory])
  return lines
}

function nameOf(context: ContextReference): string {
  if (unlessNoContext(context) === undefined) return context.name
  const version = context.version === undefined ? '' : `@${context.version}`
  return `${context.name}${version} (${context.digest.slice(0, 12)})`
}

function pairingText(pairing: PairingRecord | undefined): string {
  if (pairing === undefined) return 'no'
  return `as ${pairing.machineId} by ${pairing.owner.login} at ${pairing.coordinatorUrl}`
}

/** `assignment` of `status --json`; without text and secrets. */
function assignmentFacts(record: AssignmentRecord | undefined) {
  if (record === undefined) return null
  const { cluster, assignment, outcome, move = null } = record
  const { text: _, ...context } = assignment.context ?? { text: '' }
  const { phase = null, summary = null } = outcome ?? {}
  const { isDraining } = assignment
  return { cluster, context: assignment.context === undefined ? null : context, phase, summary, isDraining, move }
}

/** Formats the assignment as labeled lines; empty if there is none. */
function assignmentLines(record: AssignmentRecord | undefined): readonly (readonly [string, string])[] {
  const view = assignmentViewOf(record)
  if (view === undefined) return []
  const { context, draining } = view
  return [
    ['assigned', context],
    ...(record?.move === undefined ? [] : requestLines(record.move, record.assignment.isDraining)),
    ...(draining === undefined ? [] : [['draining', draining] as const]),
  ]
}

function requestLines(
  { since, reason, status }: PendingMove,
  isDraining: boolean,
): readonly (readonly [string, string])[] {
  const requested = ['move', `requested at ${formatTime(since)}${reason ? `: ${printable(reason)}` : ''}`] as const
  return isDraining ? [requested] : [requested, ['', formatMoveStatus(status)]]
}

/** A paired machine's trusted clients, and whether it applies new context versions automatically. */
export interface OrdersStatus {
  /** Names of trusted browsers and CLIs. */
  readonly clients: readonly string[]
  readonly isFollowing: boolean
}

/** Returns undefined if the machine has no owner. @throws {AgentError} state-damaged, state-unusable */
export async function readOrdersStatus(
  stateDir: string,
  pairing: PairingRecord | undefined,
  context: ContextReference | undefined,
): Promise<OrdersStatus | undefined> {
  if (pairing === undefined) return undefined
  const state = await ordersFor(stateDir, pairing)
  return {
    clients: state.authority.keyring.clients.map(({ name }) => name),
    isFollowing: isFollowing(state, context),
  }
}

/** Formats the orders status as labeled lines. */
export function ordersLines(status: OrdersStatus | undefined): readonly (readonly [string, string])[] {
  if (status === undefined) return []
  const { clients } = status
  const names = clients.length === 0 ? 'no device yet; see muster-agent pair --add' : clients.map(printable).join(', ')
  return [
    ['trusts', names],
    ['follows', status.isFollowing ? 'new versions of its context are applied automatically' : 'no'],
  ]
}

/** `identity` of `status --json`. */
function identityFacts(identity: IdentityRecord | undefined) {
  if (identity === undefined) return null
  const { since, clone } = identity
  return {
    since: new Date(since).toISOString(),
    clone: clone === undefined ? null : { ...clone, noticedAt: new Date(clone.noticedAt).toISOString() },
  }
}

/** Formats a line for a machine that is a clone of another one. */
function identityLines(identity: IdentityRecord | undefined): readonly (readonly [string, string])[] {
  const clone = identity?.clone
  if (clone === undefined) return []
  const when = `detected at ${new Date(clone.noticedAt).toISOString()}`
  return [['clone', `of another machine, ${when}: ${cloneReason(clone.changed)}; it was given a new identity`]]
}

/** Formats the last apply of the user-data context. @param isApplying - whether an apply is in progress */
export function userDataLines(
  entry: UserDataEntry | undefined,
  isApplying: boolean,
): readonly (readonly [string, string])[] {
  if (entry === undefined) return []
  const { phase, at, digest, tries, problem } = entry
  const what = `${digest.slice(0, 12)} at ${at}`
  const script = entry.script === 'cloud-init' ? '; its script was left to cloud-init' : ''
  if (phase === 'applied' || phase === 'partial') return [['user-data', `${formatOutcome(phase)} (${what})${script}`]]
  if (phase === 'begun' && problem === null && isApplying) return [['user-data', `being applied (since ${at})`]]
  const again = phase === 'begun' ? 'will retry at the next start' : 'will not retry'
  const why = problem === null ? 'the apply did not finish' : problem.message
  return [['user-data', `NOT applied (${what}, ${tries === 1 ? '1 attempt' : `${tries} attempts`}): ${why}; ${again}`]]
}
