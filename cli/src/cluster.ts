import { findCluster as findStored } from '@muster/clusters/definition/find-cluster.ts'
import { annotate } from '@muster/contexts/userdata/annotate.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostic.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { ClusterMesh } from '@muster/protocol/wire/cluster-mesh.ts'
import type { Cluster, NewCluster } from '@muster/protocol/wire/clusters.ts'
import { rememberAgents, rememberedAgents } from './agents/agent-addresses.ts'
import { diagnosticJson, displayName } from './checked-context.ts'
import { CliError } from './cli-error.ts'
import { openServer } from './server.ts'
import { readBytes } from './text-file.ts'
import type { CliWorld } from './world.ts'

/** A definition from a file with all its problems. */
export interface CheckedCluster {
  /** Name of the file as given; `<stdin>` for standard input. */
  readonly file: string
  readonly diagnostics: readonly Diagnostic[]
  /** Undefined when there is an error. */
  readonly cluster: NewCluster | undefined
  /** From which definition the file was copied: `OWNER/NAME@VERSION`. */
  readonly origin: string | undefined
}

/** Longest file that is read, in bytes: characters of the limit may have several. */
const MAX_FILE_BYTES = 1024 * 1024

/** Reads and checks a definition file, offline; warnings and errors are shown. @throws {CliError} bad-file */
export async function checkCluster(world: CliWorld, file: string): Promise<CheckedCluster> {
  const bytes = await readBytes(world.terminal, file, MAX_FILE_BYTES)
  const text = new TextDecoder().decode(bytes)
  // The reader of YAML is loaded when a file has to be read.
  const { decodeClusterFile } = await import('@muster/clusters/definition/definition-file.ts')
  const { cluster, origin, diagnostics } = decodeClusterFile(text)
  if (diagnostics.length > 0) {
    const shown = annotate(diagnostics, text, { file: displayName(file) }).trimEnd()
    world.terminal.say(shown, { file: displayName(file), diagnostics: diagnostics.map(diagnosticJson) })
  }
  return { file: displayName(file), diagnostics, cluster, origin }
}

/** Reads a definition file that can be used; its problems are shown. @throws {CliError} bad-file, invalid-context */
export async function requireCluster(world: CliWorld, file: string): Promise<NewCluster> {
  return (await requireCopy(world, file)).cluster
}

/** The same with the definition that the file was copied from. @throws {CliError} bad-file, invalid-context */
export async function requireCopy(
  world: CliWorld,
  file: string,
): Promise<{ readonly cluster: NewCluster; readonly origin: string | undefined }> {
  const checked = await checkCluster(world, file)
  const { cluster, origin } = checked
  if (cluster === undefined) throw invalidCluster(checked)
  return { cluster, origin }
}

/** The error of a definition that cannot be used; its problems were shown before. */
function invalidCluster({ file, diagnostics }: CheckedCluster): CliError {
  const count = diagnostics.filter(({ severity }) => severity === 'error').length
  return new CliError('invalid-context', `${file} has ${count === 1 ? 'an error' : `${count} errors`}`, {
    hint: 'Correct the problems listed above.',
  })
}

/**
 * A cluster by its name or id, or `OWNER/NAME` when its definition is shared. Where its agents are is remembered: they answer while the coordinator does not.
 *
 * @throws {CliError} not-found; {ApiError}
 */
export async function findCluster(world: CliWorld, api: ApiClient, wanted: string): Promise<Cluster> {
  try {
    const cluster = await askForCluster(world, api, wanted)
    if (cluster.owner === undefined) await rememberAgents(world, api.baseUrl, cluster)
    return cluster
  } catch (error) {
    const isAway = error instanceof ApiError && (error.code === 'unreachable' || error.status >= 502)
    if (isAway && (await rememberedAgents(world, api.baseUrl, wanted)).length > 0) {
      world.terminal.note(`${wanted} runs on without the coordinator: with --via, its cloud agents are asked instead.`)
    }
    throw error
  }
}

async function askForCluster(world: CliWorld, api: ApiClient, wanted: string): Promise<Cluster> {
  const call = { signal: world.signal }
  if (/^clu_[0-9a-z]{26}$/.test(wanted)) return (await api.clusters.get(wanted, call)).value
  const [owner, name = wanted] = wanted.includes('/') ? wanted.split('/') : []
  const found = await findStored(api, { owner, name }, call)
  if (found !== undefined) return found
  throw new CliError('not-found', `You have no cluster named "${wanted}"`, {
    hint: 'See them with "muster cluster list".',
  })
}

/** Between two looks of `--watch`. */
const WATCH_MS = 2000

/** How the mesh of a cluster is shown. */
export interface MeshShow {
  readonly isWatching: boolean
  /** For people; what is left out of `essence` may differ without being shown anew. */
  readonly lines: (mesh: ClusterMesh) => string
  /** For programs. */
  readonly json: (mesh: ClusterMesh) => unknown
  /** The compared part: ages are left out. */
  readonly essence: (mesh: ClusterMesh) => unknown
}

/** Shows the mesh once, or again whenever it is another, until Ctrl-C. */
export async function showMesh(world: CliWorld, wanted: string, show: MeshShow): Promise<void> {
  const api = await openServer(world)
  const { id } = await findCluster(world, api, wanted)
  let shown: string | undefined
  do {
    const mesh = await api.clusters.mesh(id, { signal: world.signal })
    const essence = JSON.stringify(show.essence(mesh))
    if (essence !== shown) {
      world.terminal.print(shown === undefined ? show.lines(mesh) : `\n${show.lines(mesh)}`)
      world.terminal.printJson(show.json(mesh))
    }
    shown = essence
    if (show.isWatching) await world.clock.sleep(WATCH_MS, world.signal)
  } while (show.isWatching)
}
