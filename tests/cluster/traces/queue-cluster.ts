/** A Slurm cluster whose workers scale with its queue, with any autoscaler. */
export interface QueueCluster extends AsyncDisposable {
  /** Name of the machine that has the queue. */
  readonly head: string
  /** Runs a shell script there, to its end. @returns what it printed @throws when it fails */
  onHead(script: string): Promise<string>
}

/** Maximum number of workers. Together with the head, they fill the cloud. */
export const MAX_WORKERS = 7
/** Workers without jobs leave after this time. */
export const IDLE_SECONDS = 20
