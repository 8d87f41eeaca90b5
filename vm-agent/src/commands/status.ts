import { printable } from '@muster/protocol/encoding/printable.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import { interruptedApply, interruptedWords } from '@muster/protocol/wire/interrupted-apply.ts'
import type { ApplySummary, ContextReference } from '@muster/protocol/wire/machines.ts'
import { waitsForValues } from '@muster/protocol/wire/unfilled-apply.ts'
import { type CommandIo, print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Command } from 'commander'
import { type ApplyStatus, readApplyStatus } from '../apply/apply-status.ts'
import { readAssignment } from '../assignment/assignment-record.ts'
import type { ClusterStatus } from '../cluster/cluster-status.ts'
import { UNFILLED_WORDS } from '../console/words.ts'
import { type AgentPlace, askAgent, runningAgent } from '../control/ask-agent.ts'
import { AskError } from '../control/ask-error.ts'
import type { StatusMessage } from '../control/questions.ts'
import { loadIdentity } from '../machine/identity-record.ts'
import { loadPairingRecord, type PairingRecord } from '../machine/pairing-record.ts'
import type { UpdateStatus } from '../update/update-status.ts'
import { readUserDataEntries } from '../user-data/user-data-record.ts'
import { runCommand } from './command-error.ts'
import { applyDepsFor, type MachineOptions, withMachineOptions } from './machine-options.ts'
import { assignmentFacts, assignmentLines } from './status-assignment.ts'
import { ordersLines, readOrdersStatus } from './status-orders.ts'
import { identityFacts, identityLines, userDataLines } from './status-origin.ts'

/** An agent that needs longer hangs. */
const ANSWER_LIMIT_MS = 5_000

interface StatusFlags extends MachineOptions {
  readonly json?: boolean
}

/** Adds `status`: what this machine is and what was applied to it. Reads only. */
export function registerStatus(program: Command, io: CommandIo): void {
  withMachineOptions(program.command('status').description('show pairing, context, last apply and journal'))
    .option('--json', 'print JSON')
    .action((flags: StatusFlags) => runCommand(io, flags.json === true, () => status(io, flags)))
}

async function status(io: CommandIo, flags: StatusFlags) {
  const { stateDirectory } = await applyDepsFor(io, flags)
  const identity = await loadIdentity(stateDirectory)
  const pairing = await loadPairingRecord(stateDirectory)
  const apply = await readApplyStatus(stateDirectory)
  const orders = await readOrdersStatus(stateDirectory, pairing, apply.context)
  const userData = (await readUserDataEntries(stateDirectory)).at(-1)
  const assignment = await readAssignment(stateDirectory)
  const place = { stateDirectory }
  const agentPid = await runningAgent(place)
  const answer = agentPid === undefined ? {} : await askStatus(place, io.signal)
  const cluster = answer.status?.cluster ?? null
  const update = answer.status?.update ?? null
  if (flags.json === true)
    printJson(io, {
      ...statusFacts(pairing, apply),
      orders: orders ?? null,
      agentPid: agentPid ?? null,
      agentProblem: answer.problem ?? null,
      cluster,
      assignment: assignmentFacts(assignment),
      update,
      identity: identityFacts(identity),
      userData: userData ?? null,
    })
  else {
    const origin = [...identityLines(identity), ...userDataLines(userData, apply.lockHolder !== undefined)]
    for (const [label, text] of [
      ...agentLines(agentPid, answer.problem),
      ...updateLines(update),
      ...clusterLines(cluster),
      ...assignmentLines(assignment),
      ...origin,
      ...ordersLines(orders),
      ...statusLines(pairing, apply),
    ])
      print(io, `${(label === '' ? '' : `${label}:`).padEnd(13)}${text}`)
  }
  return EXIT.done
}

/** Why a running agent did not say how it is. */
interface AgentProblem {
  readonly code: string
  readonly message: string
  readonly hint: string | null
}

/** The answer of the agent, or why there is none: what it has on disk can be shown all the same. */
interface AgentAnswer {
  readonly status?: StatusMessage
  readonly problem?: AgentProblem
}

async function askStatus(place: AgentPlace, signal: AbortSignal): Promise<AgentAnswer> {
  const limit = timeoutSignal(systemClock, ANSWER_LIMIT_MS, signal)
  try {
    for await (const status of askAgent(place, { ask: 'status' }, limit.signal)) return { status }
    return {}
  } catch (error) {
    signal.throwIfAborted()
    if (limit.signal.aborted) return { problem: { code: 'silent', message: 'the agent does not answer', hint: null } }
    if (!(error instanceof AskError) || error.code === 'not-permitted') throw error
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
          pairedAt: timeOf(pairing.pairedAt),
        }
  const { context, lastApply, undoable, hasOpenJournal, lockHolder, stateDirectory } = apply
  return {
    paired,
    context: context ?? null,
    lastApply: lastApply ?? null,
    undoable: undoable ?? null,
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

function updateLines(status: UpdateStatus | null): readonly (readonly [string, string])[] {
  if (status === null) return []
  const { running, runs, text, hint, checkedAt } = status
  const looked = checkedAt === null ? '' : ` (looked at ${timeWords(checkedAt)})`
  const lines: (readonly [string, string])[] = [
    ['version', runs === 'baked' ? `${running}, of the image` : running],
    ['update', `${text}${looked}`],
  ]
  return hint === null ? lines : [...lines, ['', hint]]
}

function agentLines(
  pid: number | undefined,
  problem: AgentProblem | undefined,
): readonly (readonly [string, string])[] {
  const line = ['agent', pid === undefined ? 'does not run' : `runs as process ${pid}`] as const
  if (problem === undefined) return [line]
  const { message, hint } = problem
  return [line, ['', `NO ANSWER: ${printable(message)}`], ...(hint === null ? [] : [['', hint] as const])]
}

function endOf(summary: ApplySummary): string {
  const { outcome, finishedAt, changes, notDone, warnings } = summary
  if (waitsForValues(summary)) return UNFILLED_WORDS
  const interrupted = interruptedApply(summary)
  if (interrupted !== undefined) return `${outcome} at ${timeWords(finishedAt)}. ${interruptedWords(interrupted)}`
  return `${outcome} at ${timeWords(finishedAt)}, ${countWords(changes, 'change')}, ${notDone} not done, ${countWords(warnings, 'warning')}`
}

function statusLines(pairing: PairingRecord | undefined, apply: ApplyStatus): readonly (readonly [string, string])[] {
  const { lastApply, undoable, stateDirectory } = apply
  const lines: (readonly [string, string])[] = [['paired', pairingText(pairing)]]
  if (lastApply === undefined) {
    lines.push(['last apply', 'none'])
  } else {
    lines.push(['context', apply.context === undefined ? 'none' : nameOf(apply.context)])
    lines.push(['last apply', `${nameOf(lastApply.context)} ${endOf(lastApply.summary)}`])
  }
  if (undoable !== undefined)
    lines.push([
      'rollback',
      `would take back ${undoable.contextName} (${undoable.contextDigest.slice(0, 12)}) of ${timeWords(timeOf(undoable.startedAt))}`,
    ])
  if (apply.hasOpenJournal)
    lines.push(['journal', 'an apply did not end; the next apply or rollback takes it back first'])
  if (apply.lockHolder !== undefined) lines.push(['lock', `held by ${apply.lockHolder}`])
  lines.push(['state', stateDirectory])
  return lines
}

function nameOf(context: ContextReference): string {
  const version = context.version === undefined ? '' : `@${context.version}`
  return `${context.name}${version} (${context.digest.slice(0, 12)})`
}

function pairingText(pairing: PairingRecord | undefined): string {
  if (pairing === undefined) return 'no'
  return `as ${pairing.machineId} by ${pairing.owner.login} at ${pairing.coordinatorUrl}`
}

function timeOf(epochMs: number): string {
  return new Date(epochMs).toISOString()
}
