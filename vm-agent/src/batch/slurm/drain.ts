import type { DrainDeps } from '../batch-system.ts'
import { type BatchJobs, createBatchJobs } from '../drain-service.ts'

/** Dependencies of `createSlurmJobs`. */
export interface SlurmJobsDeps extends Pick<DrainDeps, 'clock' | 'log' | 'run' | 'isDraining' | 'changed'> {
  /** Returns this machine's Slurm node name; undefined if Slurm is not installed. */
  nodeName(): Promise<string | undefined>
}

/** A worker as listed by `sinfo`. */
export interface SlurmNode {
  /** `idle`, `draining`, `drained`, `allocated`, `inval` and others, possibly with a suffix character. */
  readonly state: string
  /** Whether any of its CPUs are allocated. */
  readonly isBusy: boolean
  /** Why it is drained. */
  readonly reason: string
}

/** Number of consecutive failed polls of the head after which the worker checks for jobs locally. */
const MAX_FAILED_POLLS = 5
/** Drain reason that marks a node as drained by Muster. Nodes drained by anyone else are never resumed. */
export const DRAIN_REASON = 'drained by Muster'

/**
 * Returns the next state to request from the head: `wait` while jobs are running, or undefined if the node is already
 * in the desired state.
 */
export function nextSlurmStep(
  isDraining: boolean,
  node: SlurmNode | undefined,
): 'DRAIN' | 'RESUME' | 'wait' | undefined {
  if (node === undefined) return undefined
  const isOurs = node.reason === DRAIN_REASON
  // Slurm reports a node with fewer resources than it registered as invalid, whether or not it is drained.
  const isInvalid = node.state.startsWith('inval')
  const isDrained = node.state.startsWith('drain') || (isInvalid && isOurs)
  if (!isDraining) return isDrained && isOurs ? 'RESUME' : undefined
  if (!isDrained) return 'DRAIN'
  return node.state.startsWith('drained') || (isInvalid && !node.isBusy) ? undefined : 'wait'
}

/** Drains or resumes this machine in Slurm. */
export function createSlurmJobs({ log, run, nodeName, ...deps }: SlurmJobsDeps): BatchJobs {
  let failedPolls = 0
  /** Whether slurmd was stopped while the head was unreachable. */
  let isStopped = false

  /** @returns null if the head does not respond */
  const poll = async (name: string, signal: AbortSignal): Promise<SlurmNode | undefined | null> => {
    const text = await run(['sinfo', '--noheader', '--Node', `--nodes=${name}`, '--format=%T %C %E'], signal)
    if (text === undefined) return null
    const [line = ''] = text.trim().split('\n')
    const [state = '', processors = '', ...reason] = line.split(' ')
    return state === '' ? undefined : { state, isBusy: !processors.startsWith('0/'), reason: reason.join(' ') }
  }

  /** Stops slurmd after its last job ends, so that a returning head cannot schedule another. */
  const stopIdle = async (signal: AbortSignal) => {
    const hasJobs = async () => (await run(['pgrep', '-x', 'slurmstepd'], signal)) !== undefined
    if (await hasJobs()) return false
    isStopped = (await run(['systemctl', 'stop', 'slurmd'], signal)) !== undefined
    return isStopped && !(await hasJobs())
  }

  return createBatchJobs({
    ...deps,
    name: 'slurm jobs',
    async step(isDraining, signal) {
      const name = await nodeName()
      if (name === undefined) return true
      if (!isDraining && isStopped) isStopped = (await run(['systemctl', 'start', 'slurmd'], signal)) === undefined
      const node = await poll(name, signal)
      failedPolls = node === null ? failedPolls + 1 : 0
      if (node === null) return isDraining && failedPolls >= MAX_FAILED_POLLS && stopIdle(signal)
      const next = nextSlurmStep(isDraining, node)
      if (next === 'DRAIN' || next === 'RESUME') {
        log.info({ name, state: next }, 'updating the node state in Slurm')
        await run(['scontrol', 'update', `NodeName=${name}`, `State=${next}`, `Reason=${DRAIN_REASON}`], signal)
        // An idle worker drains immediately, so check again without waiting for the next poll.
        return nextSlurmStep(isDraining, (await poll(name, signal)) ?? node) === undefined
      }
      return next === undefined
    },
  })
}
