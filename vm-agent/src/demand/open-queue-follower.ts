import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { createQueueClient } from '../batch/queue-client.ts'
import { createQueueProgramRunner, QueueError } from '../batch/queue-program.ts'
import { createScaleRequestSender } from './peer-requests.ts'
import { createQueueFollower, type FollowQueue, type QueueFollowerDeps } from './queue-follower.ts'
import { createDefinitionReader } from './read-definition.ts'

/** Creates the queue follower that uses this machine's batch system and mesh. */
export function openQueueFollower(
  deps: Pick<QueueFollowerDeps, 'clock' | 'log' | 'isApplying' | 'onStuckJobs' | 'users'>,
  batchCommands?: string,
): FollowQueue {
  const { clock, log } = deps
  const run = createQueueProgramRunner(clock, batchCommands)
  return createQueueFollower({
    ...deps,
    readDefinition: createDefinitionReader(clock),
    sendScaleRequest: createScaleRequestSender(clock),
    ...createQueueClient({ clock, log, run }),
  })
}

/** @returns a function that polls a batch system's queue, and discards the report */
export function openUnscaledQueue(clock: Clock, log: Log): (source: string, signal: AbortSignal) => Promise<void> {
  const { readQueue } = createQueueClient({ clock, log, run: createQueueProgramRunner(clock) })
  return async (source, signal) => {
    try {
      await readQueue({ source }, signal)
    } catch (error) {
      // The workers report a queue that is down.
      if (!(error instanceof QueueError)) throw error
    }
  }
}
