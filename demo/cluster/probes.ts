import { Resolver } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { startProgram } from '../program.ts'
import { DNS_PORT } from './demo-cluster.ts'
import type { ClusterMachine } from './machines.ts'

/** The file that the worker's context writes, relative to the machine's root. */
export const WORKER_FILE = 'etc/cernvm/environment.conf'

/** Returns the data server URL from the worker's file, or undefined if it is not set yet. */
export async function configuredUrl({ root }: ClusterMachine): Promise<string | undefined> {
  const text = await readFile(join(root, WORKER_FILE), 'utf8').catch(() => '')
  return /^ANALYSIS_WEB=(\S+)$/m.exec(text)?.[1]
}

/** Returns the name that the web server at a URL responds with, or undefined if the request fails. */
export async function fetchServerName(url: string, signal: AbortSignal): Promise<string | undefined> {
  try {
    const response = await fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(5_000)]) })
    return response.ok ? (await response.text()).trim() : undefined
  } catch {
    return undefined
  }
}

/** Resolves a name with a machine's DNS resolver. Returns no addresses on failure. */
export async function resolveAt({ address }: ClusterMachine, name: string): Promise<readonly string[]> {
  const resolver = new Resolver({ timeout: 2_000, tries: 2 })
  resolver.setServers([`${address}:${DNS_PORT}`])
  return resolver.resolve4(name).catch(() => [])
}

/** Runs a `muster-agent` command against a machine and returns its output lines. */
export async function runAgentCommand(binFolder: string, command: string, { root }: ClusterMachine): Promise<string[]> {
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
