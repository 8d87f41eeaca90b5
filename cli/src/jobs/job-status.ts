import { printable } from '@muster/protocol/encoding/printable.ts'

/** A job's status, as the head reports it. */
export interface JobStatus {
  /** Slurm's state; UNAVAILABLE while Slurm is down; UNKNOWN if it has no record of the job. */
  readonly state: string
  /** The command's exit code, if it has exited. */
  readonly code: number | undefined
  readonly node: string
  readonly reason: string
}

/** How a job ended. */
export interface JobEnd {
  /** The exit code for the CLI. */
  readonly exitCode: number
  /** Completes "Job 12 …". */
  readonly message: string
  readonly hint?: string
}

/** Parses the output of `status` in `scripts.ts`. */
export function parseStatus(text: string): JobStatus {
  const [state = '', code = '', node = '', ...reason] = printable(text.slice(0, 1000)).split('|')
  return { state, code: /^\d{1,3}$/.test(code) ? Number(code) : undefined, node, reason: reason.join('|') }
}

/** Explains how a job ended, or returns undefined if it has not. The exit codes follow `timeout` and the shell. */
export function endOf({ state, code, node, reason }: JobStatus): JobEnd | undefined {
  const again = 'Run it again.'
  switch (state) {
    case 'TIMEOUT':
    case 'DEADLINE':
      return { exitCode: 124, message: 'reached its time limit', hint: 'Run it again with a longer --time.' }
    case 'OUT_OF_MEMORY':
      return { exitCode: 137, message: 'ran out of memory', hint: 'Run it again with more, such as --mem 16G.' }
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
      return state === 'FAILED'
        ? {
            exitCode: 1,
            message: `failed without an exit code (${reason || 'no reason given'})`,
            hint: 'Check that the home folder has space, and run it again.',
          }
        : { exitCode: 75, message: 'has no exit code, and Slurm has no record of it', hint: again }
    default:
      return undefined
  }
}

function endOfCommand(exitCode: number): JobEnd {
  if (exitCode === 0) return { exitCode, message: 'completed' }
  const hint = {
    126: 'The command is not executable. Run "chmod +x" on it, or name its interpreter.',
    127: `A command was not found on the worker. For a script in this folder, use ./NAME; for pipes, bash -c '…'.`,
    137: 'It was killed, possibly for lack of memory. Try a larger --mem.',
  }[exitCode]
  return { exitCode, message: `failed with exit code ${exitCode}`, ...(hint !== undefined && { hint }) }
}

/** Reasons for which the autoscaler launches a worker. An empty cluster reports PartitionConfig for every job. */
const NEEDS_WORKER =
  /^(None|Resources|Priority|PartitionConfig|PartitionNodeLimit|ReqNodeNotAvail|NodeDown|Nodes required|$)/

/** Whether a job waits for a free or a new worker. */
export function needsWorker({ state, reason }: JobStatus): boolean {
  return state === 'PENDING' && NEEDS_WORKER.test(reason)
}

/** Completes "Job 12 …" for a job that has not ended. Returns undefined for a passing state. */
export function formatProgress(status: JobStatus): string | undefined {
  const { state, node, reason } = status
  if (state === 'RUNNING') return `is running on ${node}`
  if (state === 'UNAVAILABLE') return 'has no status, because Slurm is not responding on the head. Retrying'
  if (state === 'COMPLETING' || state === 'CONFIGURING' || endOf(status) !== undefined) return undefined
  if (state !== 'PENDING') return `is ${state.toLowerCase()}`
  if (needsWorker(status)) return 'is waiting for a worker'
  if (reason === 'BadConstraints')
    return 'cannot start: no worker of this cluster fits it. Cancel it, or add a larger flavor'
  if (reason.startsWith('JobHeld')) return 'is held. It starts after "scontrol release" on the cluster'
  if (reason === 'BeginTime') return 'is waiting for its start time'
  if (/^(Assoc|QOS)/.test(reason)) return `is waiting, because you have reached a limit in Slurm (${reason})`
  return `is waiting (${reason})`
}

/** Formats a state for a table. */
export function formatState(status: JobStatus): string {
  const end = endOf(status)
  if (end?.exitCode === 0) return 'completed'
  if (status.code !== undefined && ['FAILED', 'UNKNOWN'].includes(status.state)) return `failed (${status.code})`
  return status.state === 'CANCELLED' ? 'canceled' : status.state.toLowerCase().replaceAll('_', ' ')
}
