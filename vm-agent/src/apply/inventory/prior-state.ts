import { join } from 'node:path'
import type { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { Account } from '../accounts/account-files.ts'
import type { ApplyDeps } from '../apply-report.ts'
import type { Journal } from '../journal/journal.ts'
import { type RunState, readRunState } from '../state/run-state.ts'
import { readStateText, writeStateText } from '../state/state-text.ts'
import { decodeInventory, encodeInventory, INVENTORY_FILE, type Inventory } from './inventory.ts'
import { createInventoryDraft, type InventoryDraft } from './inventory-draft.ts'
import { createOriginalsStore, createPreviewOriginals, removeUnnamedContents } from './originals-store.ts'

/** State from earlier applies: the run state and the inventory. */
export interface PriorState {
  readonly runState: RunState
  readonly inventory: InventoryDraft
}

/** Loads the state for one apply. For a dry run, the result never writes to disk. @throws {ApplyError} */
export async function loadPriorState(
  { stateDirectory, random }: Pick<ApplyDeps, 'stateDirectory' | 'random'>,
  { isPreview }: { readonly isPreview: boolean },
): Promise<PriorState> {
  const contents = isPreview ? createPreviewOriginals(stateDirectory) : createOriginalsStore(stateDirectory)
  const inventory = createInventoryDraft(await readInventory(stateDirectory), contents, random)
  return { runState: await readRunState(stateDirectory), inventory }
}

/** Reads the machine's current context. @throws {ApplyError} */
export async function readPresentContext(stateDirectory: string): Promise<ContextReference | undefined> {
  return (await readInventory(stateDirectory))?.context ?? undefined
}

/** Adds an account that an undo has locked to the stored inventory, as a change of context would. @throws {ApplyError} */
export async function recordLockedAccount(
  deps: Pick<ApplyDeps, 'stateDirectory' | 'random'>,
  { name, shell, gid }: Account,
): Promise<void> {
  const { inventory } = await loadPriorState(deps, { isPreview: false })
  const address = `user:${name}`
  inventory.resources.set(address, {
    address,
    kind: 'user',
    summary: `user ${name}`,
    specDigest: '',
    traces: [{ of: 'account', name, before: null, after: { shell, gid }, joined: [], isLocked: true }],
  })
  await writeStateText(join(deps.stateDirectory, INVENTORY_FILE), encodeInventory(inventory.finish(inventory.context)))
}

/** Deletes saved originals that neither the inventory nor an undo of the last apply needs. @throws {ApplyError} */
export async function removeUnneededContents(stateDirectory: string, journal: Journal): Promise<void> {
  const undone = (await journal.list()).flatMap(({ records }) =>
    records.flatMap((record) =>
      record.type === 'state' && record.name === INVENTORY_FILE ? (record.before ?? []) : [],
    ),
  )
  const present = (await readStateText(join(stateDirectory, INVENTORY_FILE))) ?? ''
  removeUnnamedContents(stateDirectory, [present, ...undone])
}

async function readInventory(stateDirectory: string): Promise<Inventory | undefined> {
  return decodeInventory(await readStateText(join(stateDirectory, INVENTORY_FILE)))
}
