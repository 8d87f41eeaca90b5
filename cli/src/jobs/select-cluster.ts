import { join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { listSshHosts } from '@muster/runtime/workstation/ssh-config.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { requirePosix } from '../platform/platform.ts'
import { type Connection, openConnection } from './connection.ts'
import { projectOf, statePath } from './local-state.ts'

const lastClusterFile = (deps: CliDeps) => statePath(deps, `${projectOf(deps, deps.environment.workingFolder)}.cluster`)

/**
 * Connects to the cluster that is named by `--cluster` or MUSTER_CLUSTER, or else the only one that is set up for ssh,
 * or else the one that this folder last ran on. It needs no coordinator.
 *
 * @throws {CliError} not-found, usage, unsupported-platform
 */
export async function connectToCluster(deps: CliDeps, named: string | undefined): Promise<Connection> {
  const { environment } = deps
  requirePosix(environment, 'Running jobs')
  const hosts = await listSshHosts(join(environment.home, '.ssh', 'config'))
  const name = named ?? environment.cluster
  if (name !== undefined) {
    if (hosts.includes(name)) return await openConnection(deps, name)
    const others = hosts.length === 0 ? '' : `Choose one of ${hosts.join(', ')}. `
    throw new CliError('not-found', `"${printable(name)}" is not set up on this computer`, {
      hint: `${others}To set it up, run: muster cluster ssh-config ${printable(name)}`,
    })
  }
  const last = await readIfPresent(lastClusterFile(deps))
  const host = hosts.length === 1 ? hosts[0] : hosts.find((one) => one === last)
  if (host !== undefined) return await openConnection(deps, host)
  if (hosts.length > 0) {
    throw new CliError('usage', `You have several clusters: ${hosts.join(', ')}`, {
      hint: 'Choose one with --cluster or MUSTER_CLUSTER.',
    })
  }
  throw new CliError('not-found', 'No cluster is set up on this computer', {
    hint: 'Run "muster up" and let it finish, or set up an existing one with "muster cluster ssh-config NAME".',
  })
}

/** Makes a cluster the default for this folder. */
export async function rememberCluster(deps: CliDeps, host: string): Promise<void> {
  await replaceFile(lastClusterFile(deps), host)
}

/** Formats a command for one job, with `--cluster` if it could be needed. */
export async function formatJobCommand({ environment }: CliDeps, host: string, command: string): Promise<string> {
  const hosts = await listSshHosts(join(environment.home, '.ssh', 'config'))
  return `muster ${command}${hosts.length > 1 ? ` --cluster ${host}` : ''}`
}
