import type { Clock } from '../time/clock.ts'
import { runProgram } from './run-program.ts'
import { SYSTEM_PATH } from './system-environment.ts'

const TIMEOUT_MS = 30_000
const SCRIPT = `iptables -w -S FORWARD 2>/dev/null | grep -qv '^-P FORWARD ACCEPT' || exit 0
iptables -w -C FORWARD "$@" 2>/dev/null || iptables -w -I FORWARD "$@"`

/**
 * Makes iptables accept some routed packets, if it filters any. Docker and ufw drop them all, and no rule in another table
 * can override that. The rule does not survive a reboot or a flush, so call this repeatedly.
 *
 * @param match - options of iptables that select the packets
 * @returns the message of iptables if it has failed
 */
export async function acceptRouted(clock: Clock, match: readonly string[]): Promise<string | undefined> {
  const argv = ['sh', '-c', SCRIPT, 'sh', ...match, '-j', 'ACCEPT'] as const
  const { exitCode, output } = await runProgram({ argv, env: { PATH: SYSTEM_PATH }, clock, timeoutMs: TIMEOUT_MS })
  return exitCode === 0 ? undefined : new TextDecoder().decode(output).trim()
}
