import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { createAskAgent } from './ask-program.ts'
import { createForgetWorkers } from './forget-workers.ts'
import { createQueueFollower, type FollowQueue } from './queue-follower.ts'
import { createQueueProgramRunner } from './queue-program.ts'
import { createDefinitionReader } from './read-definition.ts'
import { createQueueReader } from './read-queue.ts'
import { createPlaceholderKeeper } from './slurm-placeholders.ts'

/** Follows the queue by its programs on this machine. */
export function openQueueFollower(clock: Clock, log: Log): FollowQueue {
  const run = createQueueProgramRunner(clock)
  return createQueueFollower({
    clock,
    log,
    readDefinition: createDefinitionReader(clock),
    askAgent: createAskAgent(clock),
    readQueue: createQueueReader(clock, run),
    forgetWorkers: createForgetWorkers(run),
    keepPlaceholders: createPlaceholderKeeper({ clock, log, run }),
  })
}
