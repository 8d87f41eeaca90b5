import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import type { DrainDeps } from '../batch-system.ts'
import type { SlurmNode } from './node.ts'

/**
 * Ends the jobs that exist only in the head's queue. A head that was replaced or restored lists the jobs that have ended
 * since its last save as running, which would keep their worker forever. So does one that was down while the worker rebooted.
 */
export interface GhostJobCheck {
  /** Call it when the head may have been replaced. */
  suspect(): void
  /** Call it regularly with this worker's node. */
  reconcile(name: string, node: SlurmNode, signal: AbortSignal): Promise<void>
}

interface ListedJob {
  readonly id: string
  readonly mayRequeue: boolean
}

/** Minimum interval between two comparisons, each of which lists the whole queue. */
const INTERVAL_MS = 30_000
/** The interval for a node that is allocated without any process, which can be legitimate and last long. */
const ALLOCATED_INTERVAL_MS = 120_000
/** How long a job may have no step other than its extern step. Slurm starts the script as soon as the prolog has ended. */
const SCRIPT_TIMEOUT_MS = 120_000
const FORMAT = '--Format=JobID:|,BatchFlag:|,Requeue:|,HetJobOffset:|,BatchHost:|,Reason:|'

/** Creates the check. Its first call compares the jobs, because the head may have changed while this agent was down. */
export function createGhostJobCheck(deps: Pick<DrainDeps, 'clock' | 'log' | 'run' | 'processes'>): GhostJobCheck {
  const { clock, log, run } = deps
  let isSuspected = true
  let comparedAt = Number.NEGATIVE_INFINITY
  /** When each job was first found without its script, by job ID. */
  let missingSince: ReadonlyMap<string, number> = new Map()

  /** @returns the steps on this machine, such as `12.batch`; undefined if they cannot be read */
  const listSteps = async (pids: readonly number[], signal: AbortSignal) => {
    const titles = pids.length === 0 ? '' : await run(['cat', ...pids.map((pid) => `/proc/${pid}/cmdline`)], signal)
    return titles === undefined ? undefined : Array.from(titles.matchAll(/\[(\d+\.\w+)/g), ([, step = '']) => step)
  }

  /**
   * Of a heterogeneous job, only the first component has a script.
   *
   * @returns the jobs whose scripts should be running here; undefined if the request fails
   */
  const listJobs = async (name: string, signal: AbortSignal) => {
    const text = await run(['squeue', '--noheader', '--all', `--nodelist=${name}`, '--states=R', FORMAT], signal)
    return text?.split('\n').flatMap((line) => {
      const [, id, requeue, host, reason] = /^(\d+)\|[1-9]\d*\|(\d)\|(?:0|N\/A)\|([^|]+)\|([^|]*)\|$/.exec(line) ?? []
      return id !== undefined && host === name && reason !== 'Prolog' ? { id, mayRequeue: requeue !== '0' } : []
    })
  }

  const endJobs = async (
    missing: readonly ListedJob[],
    steps: readonly string[],
    slurmd: number | undefined,
    signal: AbortSignal,
  ) => {
    const missingMs = (id: string) => comparedAt - (missingSince.get(id) ?? comparedAt)
    const stepsOf = (id: string) => steps.filter((step) => step.startsWith(`${id}.`))
    // Slurm takes any step for a sign of life, even the one that waits for the head to end the job.
    const hasOnlyExtern = (id: string) => stepsOf(id).join() === `${id}.extern`
    for (const { id, mayRequeue } of missing) {
      // With power saving on, Slurm 24.11 also keeps a job from before its node's boot for all of `ResumeTimeout`.
      const hasEnded = hasOnlyExtern(id) || stepsOf(id).length === 0
      if (!hasEnded || missingMs(id) < stretched(clock, SCRIPT_TIMEOUT_MS)) continue
      log.warn({ job: id }, 'ending a job that the head lists as running, although its script has ended')
      await run(mayRequeue ? ['scontrol', 'requeue', id] : ['scancel', id], signal)
    }
    if (slurmd === undefined || !missing.some(({ id }) => !hasOnlyExtern(id) && missingMs(id) > 0)) return
    // Slurm compares a node's jobs only when it registers, and not in the first 20 seconds after the head's start.
    log.info({}, 'reloading slurmd, so that the head compares its jobs with those that run here')
    await run(['sh', '-c', `kill -HUP ${slurmd}`], signal)
  }

  return {
    suspect() {
      isSuspected = true
    },
    async reconcile(name, node, signal) {
      const now = clock.monotonic()
      if (!node.isBusy) [isSuspected, missingSince] = [false, new Map()]
      if (!node.isBusy || now - comparedAt < INTERVAL_MS) return
      const all = await deps.processes()
      const pidsOf = (program: string) => all.filter((one) => one.name === program).map(({ pid }) => pid)
      const steps = await listSteps(pidsOf('slurmstepd'), signal)
      if (steps === undefined) return
      const isEmpty = steps.every((step) => step.endsWith('.extern'))
      if (!isSuspected && !(isEmpty && now - comparedAt >= ALLOCATED_INTERVAL_MS)) return
      comparedAt = now
      const missing = (await listJobs(name, signal))?.filter(({ id }) => !steps.includes(`${id}.batch`))
      if (missing === undefined) return
      missingSince = new Map(missing.map(({ id }) => [id, missingSince.get(id) ?? now]))
      isSuspected = missing.length > 0
      await endJobs(missing, steps, pidsOf('slurmd')[0], signal)
    },
  }
}
