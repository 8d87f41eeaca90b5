import { existsSync } from 'node:fs'
import { readdir, realpath, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import type { ContextFiles } from '@muster/clusters/definition/context-files.ts'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { writeClusterFile } from '@muster/clusters/definition/write-definition.ts'
import { readCluster } from '@muster/clusters/deploy/read-cluster.ts'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { findCluster as findStored } from '@muster/clusters/sharing/find-cluster.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { UPGRADE_NOTES } from '@muster/protocol/release/upgrade-notes.ts'
import type { Cluster, NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { MAX_DEFINITION_CHARS } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { readStart } from '@muster/runtime/workstation/inspect-file.ts'
import { openReadingClient } from '../auth/owner-client.ts'
import type { Coordinator } from '../auth/probe-coordinator.ts'
import { readDefinitionIfText, requireClusterFile } from '../clusters/definition-file.ts'
import { findCluster } from '../clusters/find-cluster.ts'
import type { CliDeps } from '../deps.ts'
import { findTemplate, readTemplates } from '../files/templates.ts'
import { entryOf, type FormerCluster, loadFormerClusters, type UpState } from '../files/up-state.ts'

/** A cluster's definition, as the text of its file. */
export interface DefinitionText {
  readonly name: string
  /** Absolute path. The file is written only after the user has accepted the plan. */
  readonly file: string
  readonly text: string
  /** Whether it was just copied from a template or the market, so that `up` chooses its clouds and sizes. */
  readonly isNew: boolean
  readonly files?: ContextFiles
  /** Where a text that is not in the file yet comes from, such as `the built-in template slurm`. */
  readonly source?: string
  /** Set if the coordinator stores the text without a valid signature, so that anybody with a token may have written it. */
  readonly isUnsigned?: boolean
}

const DEFAULT_NAME = 'lab'
const DEFAULT_TEMPLATE = 'slurm'
/** The account that publishes the built-in templates. */
const BUILT_IN_OWNER = 'muster'
const MAX_SEARCHED_FILES = 200
const NAME = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/

/**
 * Finds the definition that the argument of `muster up` stands for, or starts one.
 *
 * @param argument - `NAME`, `FILE` or `OWNER/ENTRY`; by default this folder's cluster, or else this computer's only one,
 * even if that was taken down
 * @throws {CliError} usage, bad-file, invalid-context, not-found
 */
export async function findDefinition(
  deps: CliDeps,
  { state, coordinator }: { readonly state: UpState; readonly coordinator: Coordinator },
  argument: string | undefined,
  { init }: { readonly init?: boolean },
): Promise<DefinitionText> {
  const folder = deps.environment.workingFolder
  // --init asks for a new definition.
  const formers = init === true ? {} : await loadFormerClusters(deps)
  const target =
    argument ??
    (await findDefinitionHere(state, folder))?.file ??
    defaultCluster(state) ??
    defaultCluster({ clusters: formers }) ??
    DEFAULT_NAME
  const read = async (path: string) => {
    const found = await readDefinition(deps, path)
    if (entryOf(state.clusters, found.name) === undefined) warnIfOther(deps, found, entryOf(formers, found.name))
    return found
  }
  if (/\.(ya?ml|json)$/i.test(target)) return await read(resolve(folder, target))
  const [, owner, entry] = /^([^/]+)\/([^/]+)$/.exec(target) ?? []
  const name = entry ?? target
  if (!NAME.test(name)) {
    throw new CliError('usage', `"${name}" is neither a cluster's name nor a .yaml file`, {
      hint: 'A name has lowercase letters, digits and dashes, such as "lab".',
    })
  }
  const file = resolve(folder, `${name}.yaml`)
  requireOneFile(state, name, file)
  const saved = entryOf(state.clusters, name)
  const former = saved === undefined ? entryOf(formers, name) : undefined
  // The file may have been moved here and renamed.
  const moved = former && (await findDefinitionFiles(folder)).find((one) => one.name === name)?.file
  const existing = [saved?.file, file, moved, former?.file].find((path) => path !== undefined && existsSync(path))
  if (existing !== undefined) return requireName(await read(existing), name)
  const api = coordinator.state === 'ready' ? coordinator.api : undefined
  const stored = api && (await findStored(api, { owner: undefined, name }, { signal: deps.signal }))
  if (api !== undefined && stored !== undefined && stored.owner === undefined)
    return { name, file, isNew: false, ...(await readStored(deps, api, { ...stored, name })) }
  if (former !== undefined && owner === undefined) return { name, file, isNew: false, ...requireCopy(name, former) }
  if (owner === undefined || owner === BUILT_IN_OWNER) {
    const { text } = findTemplate(await readTemplates('cluster'), entry ?? DEFAULT_TEMPLATE, 'cluster')
    return { name, file, text, isNew: true, source: `the built-in template ${entry ?? DEFAULT_TEMPLATE}` }
  }
  if (api === undefined) {
    throw new CliError('no-server', `${target} is a market entry, but you are not signed in to a coordinator`, {
      hint: 'Run "muster login --server URL" first, or use a built-in one: "muster cluster new" lists them as muster/NAME.',
    })
  }
  const listed = await findCluster(deps, api, target)
  return { name, file, text: writeClusterFile(name, copyDefinition(listed)), isNew: true, source: target }
}

/** A template would start another cluster on the old volumes. @throws {CliError} not-found */
function requireCopy(name: string, { file, text }: FormerCluster): Pick<DefinitionText, 'text' | 'source'> {
  if (text !== undefined) return { text, source: `the copy that "muster down" kept of ${file}, which is gone` }
  throw new CliError('not-found', `${name} was defined in ${file}, which is gone`, {
    hint: 'Pass its file to "muster up". To start anew, add --init.',
  })
}

/** Every project's cluster is called `lab` by default, and a second one would get the volumes of the first. */
function warnIfOther({ terminal }: CliDeps, { name, file, text }: DefinitionText, former: FormerCluster | undefined) {
  if (former === undefined || former.file === file || former.text === text) return
  terminal.warn(
    printable(`${name} last ran from ${former.file}. This plan uses ${file}, which differs, with the same volumes.`),
  )
}

/** Prefers what was signed to what was only saved. */
async function readStored(deps: CliDeps, api: ApiClient, stored: Cluster) {
  const client = await openReadingClient(deps, api)
  const { active, problem } = await readCluster(client, stored, { signal: deps.signal, force: true })
  if (active !== undefined && problem === undefined && client.isLinked())
    return { text: writeClusterFile(stored.name, active.definition), source: 'the last signed revision' }
  const source = `the coordinator, where it was saved on ${formatTime(stored.updatedAt)}`
  return { text: writeClusterFile(stored.name, stored.definition), source, isUnsigned: true }
}

/**
 * Finds the definition that a command without an argument refers to in this folder. Undefined if the folder has none.
 *
 * @throws {CliError} usage - it has several; as `requireOneFile`
 */
export async function findDefinitionHere(
  state: UpState,
  folder: string,
): Promise<Pick<DefinitionText, 'name' | 'file'> | undefined> {
  const all = await findDefinitionFiles(folder)
  const running = all.filter(({ name, file }) => entryOf(state.clusters, name)?.file === file)
  const byDefault = all.filter(({ file }) => basename(file) === `${DEFAULT_NAME}.yaml`)
  const candidates = [running, byDefault].find((some) => some.length > 0) ?? all
  const [only, other] = candidates
  if (other !== undefined) {
    const files = candidates.map(({ file }) => basename(file)).join(', ')
    throw new CliError('usage', `This folder defines several clusters: ${files}`, { hint: 'Name one of them.' })
  }
  if (only !== undefined) requireOneFile(state, only.name, only.file)
  return only
}

/** Every project's cluster is called `lab` by default, so a second file may define another one. @throws {CliError} usage */
function requireOneFile({ clusters }: UpState, name: string, file: string): void {
  const known = entryOf(clusters, name)?.file
  if (known === undefined || known === file || !existsSync(known) || !existsSync(file)) return
  throw new CliError('usage', `${name} was started from ${known}, but this folder has its own ${basename(file)}`, {
    hint: `If they are the same cluster, run "muster up ${basename(file)}" or "muster down ${name}". Otherwise change the name in this file.`,
  })
}

async function findDefinitionFiles(folder: string) {
  const entries = await readdir(folder, { withFileTypes: true }).catch(() => [])
  const found: Pick<DefinitionText, 'name' | 'file'>[] = []
  for (const { name } of entries
    .filter((one) => one.isFile() && /\.ya?ml$/.test(one.name))
    .slice(0, MAX_SEARCHED_FILES)) {
    const path = join(folder, name)
    // A definition in an unknown encoding is found too, so that it is reported and not passed over.
    const text = (await stat(path)).size > MAX_DEFINITION_CHARS ? '' : readStart(path)
    if (/^apiVersion: *muster\//m.test(text))
      found.push({ file: path, name: decodeClusterFile(text).cluster?.name ?? name.replace(/\.ya?ml$/, '') })
  }
  return found
}

/** The file of a cluster that is taken down. If it has left its remembered path, it is in this folder, or will be saved. */
export async function locateDefinition(
  { environment }: CliDeps,
  name: string,
  known: string | undefined,
): Promise<string> {
  if (known !== undefined && existsSync(known)) return known
  const { workingFolder } = environment
  const moved = (await findDefinitionFiles(workingFolder)).find((one) => one.name === name)?.file
  return moved ?? (known !== undefined && existsSync(dirname(known)) ? known : join(workingFolder, `${name}.yaml`))
}

/** Writes a definition file, unless it has this text already. @throws {CliError} bad-file */
export async function saveDefinition({ file, text }: Pick<DefinitionText, 'file' | 'text'>): Promise<void> {
  if ((await readDefinitionIfText(file)) === text) return
  await replaceFile(await realpath(file).catch(() => file), text).catch((cause: unknown) => {
    throw new CliError('bad-file', `Cannot write ${file}`, {
      cause,
      hint: 'Run this in a folder that you can write to.',
    })
  })
}

/** The only cluster that `up` has deployed from this computer. @throws {CliError} usage - there are several */
export function defaultCluster({ clusters }: { readonly clusters: object }): string | undefined {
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
  const { cluster, diagnostics, text, files } = await requireClusterFile(deps, file)
  // Ignoring a misspelled "max" or "budget" would remove the limit on what the cluster costs.
  if (diagnostics.some(({ code }) => code === 'unknown-key'))
    throw new CliError('invalid-context', `${file} has an unknown key`, {
      hint: `Correct it, or remove it. ${UPGRADE_NOTES}`,
    })
  return { name: cluster.name, file, text, files, isNew: false }
}

function requireName(found: DefinitionText, name: string): DefinitionText {
  if (found.name === name) return found
  throw new CliError('usage', `${found.file} defines the cluster ${found.name}, not ${name}`, {
    hint: 'Pass the file instead of the name, or rename one of them.',
  })
}
