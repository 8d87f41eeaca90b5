import { existsSync, readFileSync } from 'node:fs'
import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { requirePosix } from '@muster/runtime/workstation/platform.ts'
import { type Static, Type } from 'typebox'
import type { ComputerDeps } from '../deps.ts'
import { projectOf, projectOnCluster, statePath } from '../laptop/local-state.ts'
import { findProjectRoot } from '../laptop/project-root.ts'
import { listHosts, openConnection } from './connection.ts'
import type { Connection } from './connection-types.ts'
import { parseDestination } from './destination.ts'

/** The options that are the same for every job on a cluster, and so are remembered. */
const SiteOptions = Type.Partial(Type.Object({ account: Type.String(), installOn: Type.String() }))
type SiteOptions = Readonly<Static<typeof SiteOptions>>

/** The cluster that a folder last ran on. A foreign one is a host that Muster has not set up. */
const LastCluster = Type.Object({ host: Type.String(), isForeign: Type.Boolean() })

const SITE_OPTIONS_FORMAT = storedFormat('jobs/site-options', SiteOptions, {
  recovery: 'Move it out of the folder, and pass --account and --install-on again.',
})
const LAST_CLUSTER_FORMAT = storedFormat('jobs/last-cluster', LastCluster, {
  recovery: 'Move it out of the folder, and choose the cluster with --cluster.',
})

/** The value of --software that has chosen the target's own software for a project. */
const SOFTWARE_FORMAT = storedFormat('jobs/software-choice', Type.Object({ choice: Type.Optional(Type.String()) }), {
  recovery: 'Move it out of the folder, and pass --software again.',
})

type Computer = Pick<ComputerDeps, 'environment'>

const softwareFile = (deps: Computer, host: string) =>
  statePath(deps, `${projectOnCluster(deps, host, findProjectRoot(deps.environment))}.software`)

const lastClusterFile = (deps: ComputerDeps) =>
  statePath(deps, `${projectOf(deps, findProjectRoot(deps.environment))}.cluster`)

/**
 * Connects to the host that is named by `--cluster` or MUSTER_CLUSTER, or else the one that this folder last ran on,
 * or else the only cluster that is set up. It needs no coordinator.
 *
 * @throws {CliError} not-found, usage, unsupported-platform
 */
export async function connectToCluster(deps: ComputerDeps, named: string | undefined): Promise<Connection> {
  requirePosix(deps.environment, 'Running jobs')
  const hosts = await listHosts(deps)
  const last = await readStoredFile(lastClusterFile(deps), LAST_CLUSTER_FORMAT)
  const remembered = last?.isForeign ? last.host : hosts.find((one) => one === last?.host)
  const host = named ?? deps.environment.cluster ?? remembered ?? (hosts.length === 1 ? hosts[0] : undefined)
  if (host !== undefined) {
    const { name } = parseDestination(host)
    return await openConnection(deps, name, { isForeign: !hosts.includes(name) })
  }
  if (hosts.length > 0) {
    throw new CliError('usage', `You have several clusters: ${hosts.join(', ')}`, {
      hint: 'Choose one with --cluster or MUSTER_CLUSTER.',
    })
  }
  throw new CliError('not-found', 'No cluster is set up on this computer', {
    hint: 'Create one with "muster up", or name any machine or cluster that ssh reaches with --cluster HOST. For this computer, use --cluster localhost.',
  })
}

/** Makes a cluster the default for this folder, and these options the defaults for the cluster, or for the folder there. */
export async function rememberCluster(
  deps: ComputerDeps,
  host: string,
  used: SiteOptions & { readonly software?: string; readonly container?: string },
): Promise<void> {
  const { account, installOn } = { ...(await readSiteOptions(deps, host)), ...used }
  const files = new Map<string, unknown>([
    [lastClusterFile(deps), { host, isForeign: !(await listHosts(deps)).includes(host) }],
    [statePath(deps, `${host}.site.json`), { account, installOn }],
  ])
  const { software, container } = used
  if (software !== undefined && container === undefined) {
    const isOfMachine = software === 'none' || software.startsWith(`${host}:`)
    files.set(softwareFile(deps, host), { choice: isOfMachine ? software : undefined })
  }
  for (const [file, value] of files)
    if ((await readIfPresent(file)) !== JSON.stringify(value)) await replaceFile(file, JSON.stringify(value))
}

/** Returns the options that were last used on a cluster. */
export async function readSiteOptions(deps: ComputerDeps, host: string): Promise<SiteOptions> {
  return (await readStoredFile(statePath(deps, `${host}.site.json`), SITE_OPTIONS_FORMAT)) ?? {}
}

/** Returns the value of --software that this folder's jobs have on a cluster without that option. */
export function readSoftwareChoice(deps: Computer, host: string): string | undefined {
  const file = softwareFile(deps, host)
  return existsSync(file) ? decodeStored(SOFTWARE_FORMAT, readFileSync(file), file)?.choice : undefined
}

/** Formats a command for one job, with `--cluster` if it could be needed. */
export async function formatJobCommand(deps: ComputerDeps, host: string, command: string): Promise<string> {
  const hosts = await listHosts(deps)
  const isDefault = hosts.length === 1 && hosts[0] === host
  return `muster ${command}${isDefault ? '' : ` --cluster ${host.includes('[') ? `'${host}'` : host}`}`
}
