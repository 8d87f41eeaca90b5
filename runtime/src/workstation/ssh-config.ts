import { execFile } from 'node:child_process'
import { mkdir, readdir, readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { dirname, join, sep } from 'node:path'
import { promisify } from 'node:util'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { replaceFile } from '../files/durable-file.ts'
import { readIfPresent } from '../files/read-file.ts'
import { systemCode } from '../files/system-error.ts'
import type { Environment } from './environment.ts'
import { OperationError } from './operation-error.ts'

/** The files of one cluster, in a folder next to the user's ssh configuration. */
export interface SshFiles {
  /** Included by the user's configuration. */
  readonly entry: string
  readonly hosts: string
  readonly knownHosts: string
  /** An empty file, written after each refresh. */
  readonly refreshed: string
}

/** @param config - the user's ssh configuration */
export function sshFilesOf(config: string, host: string): SshFiles {
  const path = (ending: string) => join(dirname(config), 'muster', `${host}.${ending}`)
  return { entry: path('conf'), hosts: path('hosts'), knownHosts: path('known_hosts'), refreshed: path('refreshed') }
}

/** Lists the names of the clusters that are set up for ssh, sorted. @param config - the user's ssh configuration */
export async function listSshHosts(config: string): Promise<readonly string[]> {
  const names = await readdir(dirname(sshFilesOf(config, '').entry)).catch((error: unknown) => {
    if (systemCode(error) === 'ENOENT') return []
    throw error
  })
  return names.flatMap((name) => /^([a-z0-9][a-z0-9_-]*)\.conf$/.exec(name)?.[1] ?? []).toSorted()
}

/** Whether the user's ssh configuration has a `Host` line with this name. */
export async function definesHost(config: string, host: string): Promise<boolean> {
  const lines = (await readIfPresent(config)).split('\n').map((line) => line.trim().split(/[\s=]+/))
  return lines.some(([keyword, ...patterns]) => keyword?.toLowerCase() === 'host' && patterns.includes(host))
}

/** Replaces a file atomically, unless it has this text already. */
export async function updateFile(path: string, text: string): Promise<void> {
  if ((await readIfPresent(path)) !== text) await replaceFile(path, text)
}

/**
 * Makes the user's ssh configuration include the files of all clusters and VMs. The line comes first, because after a `Host` line
 * it would apply to that host only.
 *
 * @returns whether the line was added
 * @throws {OperationError} bad-file
 */
export async function includeClusters(config: string): Promise<boolean> {
  const line = includeLine(config)
  try {
    const text = await readIfPresent(config)
    if (text.split('\n').some((one) => one.trim() === line)) return false
    await mkdir(dirname(config), { recursive: true, mode: 0o700 })
    await writeFile(config, '', { flag: 'a', mode: 0o600 })
    // The file may be a link into a repository of dotfiles.
    const start = Buffer.from(`${line}\n${text === '' ? '' : '\n'}`)
    await replaceFile(await realpath(config), Buffer.concat([start, await readFile(config)]))
    return true
  } catch (cause) {
    throw new OperationError('bad-file', `Cannot change ${config}: ${messageOf(cause)}`, {
      cause,
      hint: `Add this as its first line: ${line}`,
    })
  }
}

/** Whether the user's ssh configuration has settings above that line. They take precedence over Muster's. */
export async function hasEarlierSettings(config: string): Promise<boolean> {
  const lines = (await readIfPresent(config)).split('\n').map((line) => line.trim())
  return lines.filter((line) => /^[^#]/.test(line)).indexOf(includeLine(config)) > 0
}

function includeLine(config: string): string {
  return `Include "${sshFilesOf(config, '*').entry.replaceAll(sep, '/')}"`
}

/** Deletes the files of one cluster. */
export async function removeSshFiles(files: SshFiles): Promise<void> {
  for (const path of Object.values(files)) await rm(path, { force: true })
}

/** Quotes a path for ssh, which expands tokens that start with a percent sign. */
export function quote(text: string): string {
  return `"${text.replaceAll('%', '%%')}"`
}

/** The first line of ssh settings that come from an invitation. */
export const INVITED_HEADER = '# Written by "muster cluster ssh-config", from an invitation.'

/** Whether this computer knows an ssh host from an invitation, and so has no coordinator for it. */
export async function isInvited(home: string, host: string): Promise<boolean> {
  return (await readIfPresent(sshFilesOf(join(home, '.ssh', 'config'), host).entry)).startsWith(INVITED_HEADER)
}

/** Returns the settings with which ssh would connect to a host, by lower-case keyword. Empty if ssh fails. */
export async function readSshSettings(
  { environment, signal }: { readonly environment: Pick<Environment, 'childEnv'>; readonly signal: AbortSignal },
  host: string,
  options: readonly string[] = [],
): Promise<ReadonlyMap<string, string>> {
  const printing = promisify(execFile)('ssh', [...options, '-G', '--', host], { env: environment.childEnv, signal })
  const { stdout } = await printing.catch(() => ({ stdout: '' }))
  return new Map(Array.from(stdout.matchAll(/^(\S+) (.*)$/gm), ([, keyword = '', value = '']) => [keyword, value]))
}
