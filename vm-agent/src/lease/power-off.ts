import { runProgram } from '@muster/runtime/process/run-program.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/** Power-off commands to try in order. The second covers systems without systemd. */
const COMMANDS = [['systemctl', 'poweroff'], ['poweroff']] as const
const TIMEOUT_MS = 60_000

/**
 * Powers off the machine. If `root` is not `/`, the machine is simulated and only the agent is stopped.
 * @throws if every command fails
 */
export async function powerOff(root: string, clock: Clock): Promise<void> {
  if (root !== '/') {
    process.kill(process.pid, 'SIGTERM')
    return
  }
  for (const argv of COMMANDS) {
    const { exitCode } = await runProgram({ argv, env: { PATH: SYSTEM_PATH }, clock, timeoutMs: TIMEOUT_MS })
    if (exitCode === 0) return
  }
  throw new Error('both systemctl poweroff and poweroff failed')
}
