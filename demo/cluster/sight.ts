import { Resolver } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { startProgram } from '../program.ts'
import { DNS_PORT } from './demo-cluster.ts'
import type { ClusterMachine } from './machines.ts'

/** The file that the context of the worker asks for, below its root. */
export const WORKER_FILE = 'etc/cernvm/environment.conf'

/** The URL in the file that the worker's context asks for; undefined while there is none. */
export async function configuredUrl({ root }: ClusterMachine): Promise<string | undefined> {
  const text = await readFile(join(root, WORKER_FILE), 'utf8').catch(() => '')
  return /^ANALYSIS_WEB=(\S+)$/m.exec(text)?.[1]
}

/** The name that the server behind a URL gives, on one line; undefined when none answers. */
export async function askWeb(url: string, signal: AbortSignal): Promise<string | undefined> {
  try {
    const response = await fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(5_000)]) })
    return response.ok ? (await response.text()).trim() : undefined
  } catch {
    return undefined
  }
}

/** Addresses that the agent of a machine gives for a name; none when it does not answer. */
export async function resolveAt({ address }: ClusterMachine, name: string): Promise<readonly string[]> {
  const resolver = new Resolver({ timeout: 2_000, tries: 2 })
  resolver.setServers([`${address}:${DNS_PORT}`])
  return resolver.resolve4(name).catch(() => [])
}

/** The lines that a command of the agent prints about a machine. */
export async function agentSays(binFolder: string, command: string, { root }: ClusterMachine): Promise<string[]> {
  const lines: string[] = []
  const program = startProgram({
    name: command,
    program: join(binFolder, 'muster-agent'),
    args: [command, '--root', root],
    onOutput: (line) => lines.push(line),
    onError: (line) => lines.push(line),
  })
  await program.ended
  return lines
}
