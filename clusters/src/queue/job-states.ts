/**
 * What a job's state means for its workers.
 * - `pending`: it has none yet
 * - `running`: it occupies their job slots
 * - `suspended`: it has released its job slots, but its processes are still there
 * - `ending`: it has ended, and is being cleaned up. On a broken worker, that can last forever
 * - `inactive`: it has ended, or has been set aside until somebody releases it
 */
export type JobPhase = 'pending' | 'running' | 'suspended' | 'ending' | 'inactive'

/** Every state of Slurm 22.05 to 26.05. See `job_state_string` in `src/common/slurm_protocol_defs.c`. */
const SLURM_STATES: Readonly<Record<JobPhase, string>> = {
  pending: 'PENDING REQUEUED REQUEUE_FED EXPEDITING',
  running: 'RUNNING CONFIGURING RESIZING SIGNALING STOPPED STAGE_OUT',
  suspended: 'SUSPENDED',
  ending: 'COMPLETING',
  inactive: `COMPLETED CANCELLED FAILED TIMEOUT NODE_FAIL PREEMPTED BOOT_FAIL DEADLINE OUT_OF_MEMORY REVOKED
    REQUEUE_HOLD RESV_DEL_HOLD SPECIAL_EXIT`,
}

const PHASE_BY_STATE: ReadonlyMap<string, JobPhase> = new Map(
  (Object.entries(SLURM_STATES) as [JobPhase, string][]).flatMap(([phase, states]) =>
    states.split(/\s+/).map((state) => [state, phase] as const),
  ),
)

/** Every value of `JobStatus` in HTCondor's manual, under "Job ClassAd Attributes". */
const HTCONDOR_STATES: ReadonlyMap<number, JobPhase> = new Map([
  [1, 'pending'],
  [2, 'running'],
  [3, 'inactive'], // Removed
  [4, 'inactive'], // Completed
  [5, 'inactive'], // Held
  [6, 'running'], // Transferring its output
  [7, 'running'], // Suspended, which keeps its slot
])

/** Parses the long name of a Slurm job's state. Undefined if it is not in the table. */
export function parseSlurmJobState(state: string): JobPhase | undefined {
  return PHASE_BY_STATE.get(state)
}

/** Parses an HTCondor job's `JobStatus`. Undefined if it is not in the table. */
export function parseCondorJobStatus(status: number): JobPhase | undefined {
  return HTCONDOR_STATES.get(status)
}

/** A ClassAd expression for the jobs that are not known to be inactive. */
export const CONDOR_ACTIVE = [...HTCONDOR_STATES]
  .flatMap(([status, phase]) => (phase === 'inactive' ? `JobStatus != ${status}` : []))
  .join(' && ')
