import { spawnSync } from 'node:child_process'
import type { StockMachine } from './stock-machine.ts'

/** Returns which of the ports 22 and 2222 greet another computer as ssh. A firewall would let loopback pass. */
export async function findSshPorts({ laptop, machine }: StockMachine): Promise<readonly number[]> {
  return [22, 2222].filter((port) => {
    const greet = ['timeout', '2', 'bash', '-c', `head -c 4 < /dev/tcp/${machine.address}/${port}`]
    return spawnSync('ip', ['netns', 'exec', laptop.namespace, ...greet], { encoding: 'utf8' }).stdout === 'SSH-'
  })
}
