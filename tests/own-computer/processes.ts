import { execFileSync, spawnSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { until } from '../until.ts'
import type { Computer } from './computer.ts'

/** The IDs of the processes that Ada runs on her computer. */
export function processesOf({ namespace, home }: Computer): readonly number[] {
  const pids = execFileSync('ip', ['netns', 'pids', namespace], { encoding: 'utf8' }).split('\n').filter(Boolean)
  const { uid } = statSync(home)
  return pids.filter((pid) => statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.uid === uid).map(Number)
}

/** Kills all of her processes, as a reboot does. */
export async function reboot(computer: Computer): Promise<void> {
  await until('her processes to end', () => {
    const pids = processesOf(computer)
    if (pids.length === 0) return true
    spawnSync('sh', ['-c', `kill -KILL ${pids.join(' ')}`])
    return undefined
  })
}

/** The addresses at which her computer has listening TCP sockets, other than the mirror's. */
export async function listeningAddresses(computer: Computer): Promise<readonly string[]> {
  const sockets = await computer.run('ss --no-header --listening --tcp --numeric')
  const addresses = Array.from(sockets.matchAll(/ (\S+):\d+ /g), ([, address = '']) => address)
  return [...new Set(addresses)].filter((address) => address !== new URL(computer.mirror.url).hostname)
}
