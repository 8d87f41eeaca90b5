import { formatPendingCause, needOf, parsePendingReason } from '@muster/clusters/queue/pending-reasons.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { type Static, Type } from 'typebox'

/** On a plain machine, the start of a reason that names what a job is waiting for. */
const WAITING = 'Waiting: '

const Count = Type.Integer({ minimum: 0 })

/** How far a sweep is. */
const TaskCounts = Type.Object({ done: Count, failed: Count, running: Count, total: Count })
export type TaskCounts = Static<typeof TaskCounts>

/** A job's status, as the head reports it. */
export const JobStatus = Type.Object({
  /**
   * A state by Slurm's name; UNAVAILABLE while the queue is down; UNKNOWN if it has no record of the job; SETUP_FAILED; or
   * AWAITING_CHILDREN if only the jobs that it has submitted are left.
   */
  state: Type.String(),
  /** The command's exit code, if it has exited. */
  code: Type.Optional(Type.Integer({ minimum: 0, maximum: 255 })),
  node: Type.String(),
  reason: Type.String(),
  tasks: Type.Optional(TaskCounts),
  /** If it has started afresh: the bytes that earlier attempts wrote to standard output. */
  freshOffset: Type.Optional(Count),
  /** The unfinished jobs that it has submitted. */
  children: Type.Optional(Type.Array(Type.Object({ job: Type.String(), state: Type.String(), reason: Type.String() }))),
})
export type JobStatus = Static<typeof JobStatus>

/** How a job ended. */
export interface JobEnd {
  /** The exit code for the CLI. */
  readonly exitCode: number
  /** Completes "Job 12 …". */
  readonly message: string
  readonly hint?: string
}

/** Makes all text in a status safe to print. */
export function sanitizeStatus(status: JobStatus): JobStatus {
  return JSON.parse(JSON.stringify(status), (_, value) =>
    typeof value === 'string' ? printable(value.slice(0, 500)) : value,
  )
}

/** Explains how a job ended, or returns undefined if it has not. The exit codes follow `timeout` and the shell. */
export function endOf({ state, code, node, reason, tasks }: JobStatus): JobEnd | undefined {
  const again = 'Run it again.'
  if (state === 'FAILED' && reason.startsWith('HTCondor: ')) {
    const what = tasks ? `failed in ${tasks.failed} of ${formatCount(tasks.total, 'task')}` : 'was stopped'
    const hint = /directory|permission denied/i.test(reason)
      ? 'Workers must run jobs as you, and share your home. If they share another folder, name it with --runs-folder.'
      : "Check the pool's limits, and run it again."
    return { exitCode: 1, message: `${what} (${reason})`, hint }
  }
  if (state === 'NODE_FAIL' && reason === 'ProcessesLost') {
    const message = `was lost: ${node} has restarted, or has killed its processes`
    return { exitCode: 75, message, ...(tasks === undefined && { hint: again }) }
  }
  if (state === 'FAILED' && tasks !== undefined)
    return { exitCode: 1, message: `failed in ${tasks.failed} of ${formatCount(tasks.total, 'task')}` }
  switch (state) {
    case 'SETUP_FAILED':
      return { exitCode: EXIT.setupFailed, message: 'failed, because its software or data could not be set up' }
    case 'TIMEOUT':
    case 'DEADLINE':
      return { exitCode: 124, message: 'reached its time limit', hint: 'Run it again with a longer --time.' }
    case 'OUT_OF_MEMORY':
      return { exitCode: 137, message: 'ran out of memory' }
    case 'CANCELLED':
      return { exitCode: 130, message: 'was canceled' }
    case 'NODE_FAIL':
    case 'BOOT_FAIL':
      return { exitCode: 75, message: `was lost with its worker ${node}`.trim(), hint: again }
    case 'PREEMPTED':
      return { exitCode: 75, message: 'was preempted by another job', hint: again }
    case 'COMPLETED':
      return { exitCode: 0, message: 'completed' }
    case 'FAILED':
    case 'UNKNOWN':
      if (code !== undefined) return endOfCommand(code)
      if (reason === 'NoExitCode') {
        const hint = 'Check its output, and that the home folder on the cluster has space. Then run it again.'
        return { exitCode: 1, message: 'ended without an exit code, so its command may not have run', hint }
      }
      return state === 'FAILED'
        ? {
            exitCode: 1,
            message: `failed without an exit code (${reason || 'no reason given'})`,
            hint: 'Workers must be able to write to your home on the cluster. If it is full, read-only or missing there, name another shared folder with --runs-folder.',
          }
        : { exitCode: 75, message: 'has no exit code, and the batch system has no record of it', hint: again }
    default:
      return undefined
  }
}

function endOfCommand(exitCode: number): JobEnd {
  if (exitCode === 0) return { exitCode, message: 'completed' }
  if (exitCode === 130) return { exitCode, message: 'was interrupted' }
  const hint = {
    126: 'The command is not executable. Run "chmod +x" on it, or name its interpreter.',
    127: `A command was not found on the worker. For a script in this folder, use ./NAME; for pipes, bash -c '…'.`,
  }[exitCode]
  return { exitCode, message: `failed with exit code ${exitCode}`, ...(hint !== undefined && { hint }) }
}

/** Whether a job waits for a free or a new worker. */
export function needsWorker({ state, reason }: JobStatus): boolean {
  if (reason.startsWith(WAITING)) return false
  return state === 'PENDING' && (reason === '' || needOf(parsePendingReason(reason)) === 'worker')
}

/** Completes "Job 12 …" for a job that has not ended. Returns undefined for a passing state. */
export function formatProgress(status: JobStatus): string | undefined {
  const { state, node, reason } = status
  if (state === 'RUNNING') return status.tasks === undefined ? `is running on ${node}` : undefined
  if (state === 'AWAITING_CHILDREN') return 'is waiting for the jobs that it has submitted'
  if (state === 'UNAVAILABLE') return 'has no status, because the batch system is not responding on the head. Retrying'
  if (state === 'COMPLETING' || state === 'CONFIGURING' || endOf(status) !== undefined) return undefined
  if (state !== 'PENDING') return `is ${state.toLowerCase()}`
  if (reason.startsWith(WAITING)) return `is waiting for ${reason.slice(WAITING.length)}`
  if (status.tasks !== undefined && status.tasks.done + status.tasks.failed > 0) return formatSweepPause(reason)
  if (reason.startsWith('NoMatch'))
    return 'is waiting for a worker. "condor_q -better-analyze" on the cluster shows which ones match'
  return needsWorker(status) ? 'is waiting for a worker' : formatPending(reason)
}

/** Between two tasks, none may be running, so only a pause that will last is explained. */
function formatSweepPause(reason: string): string | undefined {
  const cause = parsePendingReason(reason)
  if (cause === 'start-time') return 'is waiting for Slurm to restart a requeued job, usually for two minutes'
  return cause === 'on-hold' || needOf(cause) === 'person' ? formatPending(reason) : undefined
}

function formatPending(reason: string): string {
  const cause = parsePendingReason(reason)
  switch (cause) {
    case undefined:
      return `is waiting (${reason})`
    case 'no-fit':
      return 'cannot start: no worker of this cluster fits it. Cancel it, and request less'
    case 'time-limit':
      return 'cannot start: its --time is longer than the partition allows. Cancel it'
    case 'on-hold':
      return `is held. It starts after "${reason === 'JobHeld' ? 'condor_release' : 'scontrol release'}" on the cluster`
    case 'start-time':
      return 'is waiting for its start time'
    case 'at-limit':
      return `is waiting, because you have reached a limit in Slurm (${reason})`
    default:
      return `${needOf(cause) === 'person' ? 'cannot start' : 'is pending'}: ${formatPendingCause(cause)} (${reason})`
  }
}

/** Explains why none of the jobs that a job has submitted is running. Undefined if one is, or if there are none. */
export function explainPendingChildren({ state, children = [] }: JobStatus): string | undefined {
  if (children.length === 0 || children.some((child) => child.state !== 'PENDING')) return undefined
  const reasons = [...new Set(children.map(({ reason }) => reason))].slice(0, 3)
  const pending = `None of the jobs that it has submitted can start yet (${reasons.join(', ')}).`
  const causes = children.map(({ reason }) => parsePendingReason(reason))
  if (causes.includes('failed-dependency'))
    return `${pending} One depends on a job that has failed, so cancel this run.`
  const mayBlock = state === 'RUNNING' && causes.some((cause) => needOf(cause) === 'worker' || cause === 'at-limit')
  return mayBlock
    ? `${pending} If their parents occupy all job slots, they never will: run fewer parents at once.`
    : pending
}

/** Formats the progress of a sweep. */
export function formatTasks({ done, failed, running, total }: TaskCounts): string {
  return `${done} of ${formatCount(total, 'task')} done, ${failed > 0 ? `${failed} failed, ` : ''}${running} running`
}

/** Formats a state for a table. */
export function formatState(status: JobStatus): string {
  const end = endOf(status)
  if (end?.exitCode === 0) return 'completed'
  const { state, code, tasks } = status
  const name = { CANCELLED: 'canceled', NODE_FAIL: 'lost' }[state] ?? state.toLowerCase().replaceAll('_', ' ')
  if (tasks !== undefined) return `${name} (${tasks.done}/${tasks.total} done)`
  return code !== undefined && ['FAILED', 'UNKNOWN'].includes(state) ? `failed (${code})` : name
}
