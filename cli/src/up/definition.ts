import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { writeClusterFile } from '@muster/clusters/definition/write-definition.ts'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { findCluster as findStored } from '@muster/clusters/sharing/find-cluster.ts'
import type { NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import type { Coordinator } from '../auth/probe-coordinator.ts'
import { CliError } from '../cli-error.ts'
import { requireClusterFile } from '../clusters/definition-file.ts'
import { findCluster } from '../clusters/find-cluster.ts'
import type { CliDeps } from '../deps.ts'
import { findTemplate, readTemplates } from '../files/templates.ts'
import { entryOf, type UpState } from '../files/up-state.ts'

/** A cluster's definition, as the text of its file. */
export interface DefinitionText {
  readonly name: string
  /** Absolute path. The file is written only after the user has accepted the plan. */
  readonly file: string
  readonly text: string
  /** Whether it was just copied from a template or the market, so that `up` chooses its clouds and sizes. */
  readonly isNew: boolean
}

const DEFAULT_NAME = 'lab'
const DEFAULT_TEMPLATE = 'slurm'
/** The account that publishes the built-in templates. */
const BUILT_IN_OWNER = 'muster'
const NAME = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/

/**
 * Finds the definition that the argument of `muster up` stands for, or starts one.
 *
 * @param target - `NAME`, `FILE` or `OWNER/ENTRY`; by default the only cluster of this computer
 * @param newName - the name of a cluster that is copied from the market
 * @throws {CliError} usage, bad-file, invalid-context, not-found
 */
export async function findDefinition(
  deps: CliDeps,
  { state, coordinator }: { readonly state: UpState; readonly coordinator: Coordinator },
  target = defaultCluster(state) ?? DEFAULT_NAME,
  newName?: string,
): Promise<DefinitionText> {
  if (/\.(ya?ml|json)$/i.test(target)) return await readDefinition(deps, resolve(target))
  const [, owner, entry] = /^([^/]+)\/([^/]+)$/.exec(target) ?? []
  const name = newName ?? entry ?? target
  if (!NAME.test(name)) {
    throw new CliError('usage', `"${name}" is neither a cluster's name nor a .yaml file`, {
      hint: 'A name has lowercase letters, digits and dashes, such as "lab".',
    })
  }
  const file = resolve(`${name}.yaml`)
  const existing = [entryOf(state.clusters, name)?.file, file].find((path) => path !== undefined && existsSync(path))
  if (existing !== undefined) return requireName(await readDefinition(deps, existing), name)
  const api = coordinator.state === 'ready' ? coordinator.api : undefined
  const stored = api && (await findStored(api, { owner: undefined, name }, { signal: deps.signal }))
  if (stored !== undefined && stored.owner === undefined)
    return { name, file, text: writeClusterFile(name, stored.definition), isNew: false }
  if (owner === undefined || owner === BUILT_IN_OWNER) {
    const { text } = findTemplate(await readTemplates('cluster'), entry ?? DEFAULT_TEMPLATE, 'cluster')
    return { name, file, text, isNew: true }
  }
  if (api === undefined) {
    throw new CliError('no-server', `${target} is a market entry, but you are not signed in to a coordinator`, {
      hint: 'Run "muster login --server URL" first, or use a built-in one: "muster cluster new" lists them as muster/NAME.',
    })
  }
  const listed = await findCluster(deps, api, target)
  return { name, file, text: writeClusterFile(name, copyDefinition(listed)), isNew: true }
}

/** The only cluster that `up` has deployed from this computer. @throws {CliError} usage - there are several */
export function defaultCluster({ clusters }: UpState): string | undefined {
  const names = Object.keys(clusters)
  if (names.length <= 1) return names[0]
  throw new CliError('usage', `You have several clusters: ${names.join(', ')}`, { hint: 'Name one of them.' })
}

/** Parses a text that was valid before flags changed it. @throws {CliError} usage */
export function parseDefinition(text: string): NewCluster {
  const { cluster, diagnostics } = decodeClusterFile(text)
  if (cluster !== undefined) return cluster
  const message = diagnostics.find(({ severity }) => severity === 'error')?.message
  throw new CliError('usage', `These options make the definition invalid: ${message}`, {
    hint: 'See "muster up --help".',
  })
}

async function readDefinition(deps: CliDeps, file: string): Promise<DefinitionText> {
  const { cluster, diagnostics } = await requireClusterFile(deps, file)
  // Ignoring a misspelled "max" or "budget" would remove the limit on what the cluster costs.
  if (diagnostics.some(({ code }) => code === 'unknown-key'))
    throw new CliError('invalid-context', `${file} has an unknown key`, { hint: 'Correct it, or remove it.' })
  return { name: cluster.name, file, text: await readIfPresent(file), isNew: false }
}

function requireName(found: DefinitionText, name: string): DefinitionText {
  if (found.name === name) return found
  throw new CliError('usage', `${found.file} defines the cluster ${found.name}, not ${name}`, {
    hint: 'Pass the file instead of the name, or rename one of them.',
  })
}
