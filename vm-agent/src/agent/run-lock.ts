import type { StateLock } from '@muster/runtime/lifecycle/state-lock.ts'
import { takeLock } from '../apply/state/apply-lock.ts'
import { prepareStateDirectory } from '../apply/state/state-directory.ts'
import { AgentError } from '../machine/agent-error.ts'

/** Name of the lock file in the state directory. */
export const RUN_LOCK = 'run.lock'

/**
 * Takes the lock that an agent holds while it runs, because two agents would show two PINs for one machine. Does not
 * wait: the lock of a dead agent is released immediately.
 * @throws {AgentError} already-running; {ApplyError} not-permitted, disk-full, write-failed
 */
export async function takeRunLock(stateDirectory: string): Promise<StateLock> {
  await prepareStateDirectory(stateDirectory)
  return takeLock(stateDirectory, {
    file: RUN_LOCK,
    waitSeconds: 0,
    command: 'muster-agent run',
    lockedError: (holder) =>
      new AgentError('already-running', `another agent is already using ${stateDirectory}: ${holder}`, {
        hint: 'Stop that agent first, or use a different state directory with --state DIR.',
      }),
  })
}
