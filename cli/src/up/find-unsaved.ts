import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { compareDefinitions } from '@muster/clusters/definition/compare-definitions.ts'
import { parseContextFile, pinContextFile } from '@muster/clusters/definition/context-files.ts'
import { setInClusterFile, writeUsers } from '@muster/clusters/definition/edit-definition.ts'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { writeClusterFile } from '@muster/clusters/definition/write-definition.ts'
import type { BundleContents } from '@muster/clusters/deploy/context-bundle.ts'
import { resolveContext } from '@muster/clusters/deploy/context-sources.ts'
import { digestDefinition } from '@muster/clusters/deploy/definition-changes.ts'
import { deployedContexts } from '@muster/clusters/deploy/deploy-cluster.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { planUsers, type UserInputs } from '@muster/clusters/planning/plan-users.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ClusterUser, Roster } from '@muster/protocol/wire/clusters/users.ts'
import { readIfPresent, readTextIfPresent } from '@muster/runtime/files/read-file.ts'
import type { Coordinator } from '../auth/probe-coordinator.ts'
import type { ClusterControl } from '../clusters/cluster-control.ts'
import { readContextText } from '../contexts/check-context.ts'
import type { CliDeps } from '../deps.ts'
import type { SavedCluster } from '../files/up-state.ts'
import { locateDefinition, parseDefinition } from './definition.ts'
import type { DownFlags, DownPlan } from './plan-down.ts'
/*
 * The folder and the volumes are the whole cluster. Whatever was changed on the pages, or stored at a coordinator that is
 * about to be deleted, has to get into the folder first. The coordinator chooses no path: files go into `NAME.saved`, and
 * only a signed definition replaces the user's own.
 */

/** A file that `down` offers to write. */
export interface UnsavedFile {
  /** Absolute path. */
  readonly file: string
  readonly text: string
  /** Such as `the context my-worker`. */
  readonly what: string
}

/** What exists only at the coordinator. */
export interface Unsaved {
  /** In the order in which they must be written. */
  readonly files: UnsavedFile[]
  /** What cannot be saved, one phrase each. */
  readonly losses: string[]
}

interface Saving extends Unsaved {
  readonly deps: CliDeps
  readonly coordinator: Extract<Coordinator, { state: 'ready' }>
  /** Whether the coordinator itself is deleted. */
  readonly isLast: boolean
}

/** Finds what the next `muster up` would lack. It writes nothing. @throws {ApiError} */
export async function findUnsaved(
  deps: CliDeps,
  { coordinator, stored, removed }: DownPlan,
  { keepDefinition }: DownFlags,
): Promise<Unsaved> {
  if (coordinator.state !== 'ready') return { files: [], losses: [] }
  const isLast = removed.some(({ hasCoordinator }) => hasCoordinator)
  const saving: Saving = { deps, coordinator, isLast, files: [], losses: [] }
  let folder = join(deps.environment.workingFolder, 'gateway.saved')
  for (const { control, saved } of stored) {
    if (!isLast && (saved === undefined || keepDefinition === true)) continue
    const { name } = control.cluster
    const file = await locateDefinition(deps, name, saved?.file)
    folder = join(dirname(file), `${name}.saved`)
    await addCluster(saving, control, { file, folder, deployed: saved?.deployed })
  }
  if (isLast)
    await addStore(
      saving,
      folder,
      stored.map(({ control }) => control.cluster.id),
    )
  return saving
}

interface ClusterFolder {
  readonly file: string
  /** Where its other files are saved. */
  readonly folder: string
  readonly deployed: SavedCluster['deployed']
}

async function addCluster(
  saving: Saving,
  control: ClusterControl,
  { file, folder, deployed }: ClusterFolder,
): Promise<void> {
  const { name } = control.cluster
  // A cluster that does not verify must still be removable.
  const current = await control.verified().catch((error: unknown) => {
    if (!(error instanceof DeployError || error instanceof OrderError)) throw error
    saving.deps.terminal.warn(printable(`nothing is saved of ${name}. ${error.message}`))
  })
  if (current?.active === undefined || !current.client.isLinked()) return
  const signed = current.active.definition
  const before = await readTextIfPresent(file)
  const own = decodeClusterFile(before).cluster
  const isFromHere = deployed?.digest === digestDefinition(signed)
  const isCurrent = own?.name === name && (isFromHere || compareDefinitions(outline(own), outline(signed)).length === 0)
  if (!isCurrent && before !== '')
    await addFile(saving, folder, [name, 'yaml'], before, `the present ${basename(file)}`)
  const base = isCurrent ? before : writeClusterFile(name, signed)
  const listed = (isCurrent ? deployed?.users : undefined) ?? signed.users ?? []
  const withUsers = addUsers(base, current.deployment?.state.roster, listed)
  const bundled = await deployedContexts(current.client, { current })
  const text = await addContexts(saving, withUsers, { folder, own, signed, bundled, isFromHere })
  const edits = [
    ...(withUsers === base ? [] : ['the users']),
    ...(text === withUsers ? [] : ['the new paths of the contexts']),
  ]
  if (text !== before)
    saving.files.push({ file, text, what: isCurrent ? edits.join(' and ') : `the deployed definition of ${name}` })
}

function unpin(reference: string | undefined): string | undefined {
  return reference?.replace(/@.*/, '')
}

/** A definition without what is compared separately. */
function outline(definition: ClusterDefinition): ClusterDefinition {
  const services = definition.services.map((one) => ({ ...one, context: unpin(one.context) ?? '' }))
  return { ...definition, services, users: [], formerUsers: [] }
}

/** Lists the users that a plain `muster up` of this text would not bring back as they are. */
function addUsers(text: string, roster: Roster | undefined, listed: readonly ClusterUser[]): string {
  if (roster === undefined) return text
  const definition = parseDefinition(text)
  // A file whose edits would be refused must not keep the cluster from being removed.
  const tryPlan = (inputs: UserInputs) => {
    try {
      return planUsers(definition, inputs).roster
    } catch (error) {
      if (error instanceof DeployError) return undefined
      throw error
    }
  }
  const merged = tryPlan({ deployed: { roster, listed } }) ?? roster
  const { users = [], former = [] } = tryPlan({ deployed: undefined }) ?? {}
  const changed = [...merged.users, ...merged.former].filter(
    (one) => ![...users, ...former].some((other) => isDeepStrictEqual(one, other)),
  )
  return writeUsers(
    text,
    merged,
    changed.map(({ name }) => name),
  )
}

interface ContextInputs {
  readonly folder: string
  /** What the user's file says, and what the cluster runs on. */
  readonly own: ClusterDefinition | undefined
  readonly signed: ClusterDefinition
  readonly bundled: BundleContents['contexts']
  /** Whether this computer has deployed `signed`. */
  readonly isFromHere: boolean
}

/** @returns the definition file, with references that still work after `down` */
async function addContexts(
  saving: Saving,
  base: string,
  { folder, own, signed, bundled, isFromHere }: ContextInputs,
): Promise<string> {
  let text = base
  for (const [index, { name: service, context }] of parseDefinition(base).services.entries()) {
    if (context === undefined) continue
    const running = signed.services.find((one) => one.name === service)?.context
    const isSame = running === context || unpin(running) === context
    // Another device may have deployed another text under the same path.
    const isCompared = isSame && !isFromHere && parseContextFile(context) !== undefined
    const reference = await addContext(saving, (isCompared && running) || context, {
      folder,
      own,
      bundled: bundled.find((one) => isSame && one.reference === running),
    })
    if (reference !== context) text = setInClusterFile(text, ['services', index, 'context'], reference)
  }
  return text
}

/** @returns the reference that still works after `down` */
async function addContext(
  saving: Saving,
  reference: string,
  {
    folder,
    own,
    bundled,
  }: {
    readonly folder: string
    readonly own: ClusterDefinition | undefined
    readonly bundled: BundleContents['contexts'][number] | undefined
  },
): Promise<string> {
  const file = parseContextFile(reference)
  const name = unpin(reference) ?? ''
  if (file === undefined && !saving.isLast) return reference
  // A new coordinator numbers the versions of the built-in contexts anew.
  if (name.startsWith('muster/')) return name
  const path = join(dirname(folder), name)
  if (file !== undefined && own?.services.some(({ context }) => context === name) && existsSync(path)) {
    // A file that cannot be read is not the deployed one, which is then saved beside it.
    const present = await readContextText(saving.deps, path).catch(() => undefined)
    if (!file.isPinned || (present !== undefined && pinContextFile(name, present.text) === reference)) return name
  }
  const text =
    bundled !== undefined && bundled.isSealed !== true
      ? bundled.text
      : await readStored(saving, bundled?.reference ?? reference)
  if (text === undefined) {
    if (bundled !== undefined) saving.losses.push(`the only copy of the context ${name}`)
    return reference
  }
  const saved = await addFile(saving, folder, [basename(name, '.context'), 'context'], text, `the context ${name}`)
  return `./${basename(folder)}/${basename(saved)}`
}

async function readStored(
  { deps: { signal }, coordinator: { api } }: Saving,
  reference: string,
): Promise<string | undefined> {
  try {
    return (await (await resolveContext({ api, signal }, reference)).read()).body
  } catch (error) {
    if (error instanceof DeployError) return undefined
    throw error
  }
}

/** Adds the user's other contexts and definitions. Sealed contexts stay sealed. */
async function addStore(saving: Saving, folder: string, deleted: readonly string[]): Promise<void> {
  const { api } = saving.coordinator
  const call = { signal: saving.deps.signal }
  for (const { id, name, owner, latest } of await allItems((page) => api.contexts.list(page), call)) {
    if (owner !== undefined) continue
    const { body } = await api.contexts.version(id, latest.version, call)
    await addFile(saving, folder, [name, 'context'], body, `the context ${name}`)
  }
  for (const { id, name, owner, definition } of await allItems((page) => api.clusters.list(page), call)) {
    if (owner === undefined && !deleted.includes(id))
      await addFile(
        saving,
        folder,
        [`${name}-cluster`, 'yaml'],
        writeClusterFile(name, definition),
        `the definition ${name}`,
      )
  }
}

/** Adds a file under a harmless name that replaces no other file. @returns its path */
async function addFile(
  { files }: Saving,
  folder: string,
  [name, extension]: readonly [string, string],
  text: string,
  what: string,
): Promise<string> {
  const stem = name
    .toLowerCase()
    .replaceAll(/[^a-z0-9-]/g, '-')
    .slice(0, 40)
  for (let number = 1; ; number += 1) {
    const file = join(folder, `${stem}${number === 1 ? '' : `-${number}`}.${extension}`)
    const present =
      files.find((one) => one.file === file)?.text ?? (existsSync(file) ? await readIfPresent(file) : undefined)
    if (present === undefined) files.push({ file, text, what })
    if ((present ?? text) === text) return file
  }
}
