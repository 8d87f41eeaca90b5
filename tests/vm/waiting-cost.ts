import assert from 'node:assert/strict'
import { agentMemory } from '../machines/agent-memory.ts'
import type { MachineCase } from '../machines/cases/case.ts'
import { logIn } from '../machines/log-in.ts'
import { ROOT, ROOT_CLOUD_CONFIG } from '../machines/root-login.ts'
import { startBaked } from '../machines/scenes.ts'
import type { Site } from '../machines/site.ts'

/** Measures the agent's memory use while it waits to be paired, and the time from boot to the PIN. */
export const waitingCost: MachineCase = {
  key: 'waiting',
  title: "reports the agent's memory use while it waits to be paired, and the time to the PIN, for the docs",
  run: measure,
}

const COMMANDS = [
  'uname -r',
  // The first number of a line is seconds since the start of the kernel; `showing` is the PIN.
  `journalctl -b -u muster-agent -o short-monotonic --no-pager | grep -E 'Starting|"showing"' | cut -c 1-200`,
]

async function measure(site: Site, report: (line: string) => void): Promise<void> {
  const seed = { instanceId: 'instance-waiting', userData: ROOT_CLOUD_CONFIG }
  const machine = await startBaked(site, { name: 'waiting', seed })
  const pin = await machine.console().pin()
  const shell = await logIn(machine.console(), ROOT.name, ROOT.password)
  await shell.run('cloud-init status --wait || true')
  for (const line of await agentMemory(shell)) report(line)
  for (const command of COMMANDS) for (const line of (await shell.run(command)).split('\n')) report(line)
  await shell.logOut()
  assert.equal(await machine.console().pin(), pin, 'the PIN does not change while the agent waits')
}
