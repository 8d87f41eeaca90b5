import type { UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import { QueueError, type RunQueueProgram } from './queue-program.ts'

/** The name under which a test job appears in the queue. */
export const TEST_JOB_NAME = 'muster-test'
/** Time after which the batch system itself removes a test job, which a restarted agent no longer knows. */
export const TEST_JOB_EXPIRY_SECONDS = 600

/** Where a test job runs, and as whom. */
export interface TestJobRequest {
  /** The worker's name. */
  readonly worker: string
  /** A worker with GPUs may take only jobs that request one. */
  readonly needsGpu: boolean
  /** Undefined if the cluster has no users. */
  readonly user: Pick<UserAccount, 'uid'> | undefined
}

/** What the batch system says about a test job. `detail` is its state or reason, in the batch system's terms. */
export type TestJobStatus =
  | { readonly phase: 'pending' | 'running' | 'failed'; readonly detail: string }
  /** `worker` is empty if the batch system names none. */
  | { readonly phase: 'completed'; readonly worker: string }

/** Runs jobs that do nothing, each on one given worker. While they are pending, they must launch no workers. */
export interface TestJobs {
  /** @returns the job's ID; undefined if there is no account that may submit it @throws {QueueError} */
  submit(request: TestJobRequest, signal: AbortSignal): Promise<string | undefined>
  /** @throws {QueueError} */
  status(id: string, signal: AbortSignal): Promise<TestJobStatus>
  /** @throws {QueueError} */
  cancel(id: string, signal: AbortSignal): Promise<unknown>
}

/**
 * Runs a submit command as a user, or else as the agent's account.
 *
 * @returns the job ID that a line of its output starts with @throws {QueueError} no-queue
 */
export async function submitAs(
  run: RunQueueProgram,
  { user, argv, input }: Pick<TestJobRequest, 'user'> & { readonly argv: readonly string[]; readonly input: string },
  signal: AbortSignal,
): Promise<string> {
  const prefix = user ? ['setpriv', `--reuid=${user.uid}`, `--regid=${user.uid}`, '--clear-groups', '--reset-env'] : []
  const output = await run([...prefix, ...argv], signal, { input, failure: `${argv[0]} has refused it` })
  const id = /^\d{1,10}\b/m.exec(output)?.[0]
  if (id === undefined) throw new QueueError('no-queue', `${argv[0]} has printed no job ID`)
  return id
}
