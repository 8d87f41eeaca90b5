import type { Shell } from './log-in.ts'

const AGENT = '/proc/$(systemctl show -P MainPID muster-agent)'

/** Returns the agent's memory use, as lines from the kernel's `status` and `smaps_rollup`. */
export async function agentMemory(shell: Shell): Promise<readonly string[]> {
  const output = await shell.run(
    `grep -hE '^(VmRSS|RssAnon|RssFile|Pss):' ${AGENT}/status ${AGENT}/smaps_rollup | tr -s '\\t ' ' '`,
  )
  return output.split('\n').filter((line) => line !== '')
}
