/**
 * Whether the queue can run a job on this worker. `pending`: not yet, and nothing is known to be wrong. `cut-off`: the
 * network fails between the worker and the head, in either direction. `unusable`: anything else is wrong.
 * `cordoned`: it is out of service on purpose, or in an unrecognized state, and must be left alone.
 * `unenforcedLimits` says why a usable worker cannot hold its jobs to what they have requested.
 */
export type WorkerCheck =
  | { readonly state: 'usable'; readonly unenforcedLimits?: string }
  | { readonly state: 'pending' | 'cordoned' | 'cut-off' | 'unusable'; readonly message: string }

/** @returns undefined if this machine is not configured as a worker of the batch system */
export type CheckWorker = (signal: AbortSignal) => Promise<WorkerCheck | undefined>
