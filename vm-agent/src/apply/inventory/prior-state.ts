import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { Account } from '../accounts/account-files.ts'
import type { ApplyDeps } from '../apply-report.ts'
import type { PastRun } from '../scripts/past-run.ts'
import { PAST_RUNS_FILE, PAST_RUNS_FORMAT, readPastRuns } from '../scripts/past-runs.ts'
import { unitName } from '../services/unit-files.ts'
import { APPLIED_CONTEXTS_FILE } from '../state/applied-contexts.ts'
import { RUN_STATE_FILE, RUN_STATE_FORMAT, type RunState, readRunState } from '../state/run-state.ts'
import { missingState, readState, readStateText, writeStateText } from '../state/state-text.ts'
import { encodeInventory, INVENTORY_FILE, INVENTORY_FORMAT, type Inventory } from './inventory.ts'
import { addLockedAccount, createInventoryDraft, type InventoryDraft } from './inventory-draft.ts'
import { createOriginalsStore, createPreviewOriginals, removeUnnamedContents } from './originals-store.ts'

/** State from earlier applies: the run state, past runs and the inventory. */
export interface PriorState {
  readonly runState: RunState
  readonly pastRuns: readonly PastRun[]
  readonly inventory: InventoryDraft
}

/** Loads the state for one apply. For a dry run, the result never writes to disk. @throws {ApplyError} */
export async function loadPriorState(
  { stateDirectory, random }: Pick<ApplyDeps, 'stateDirectory' | 'random'>,
  { isPreview }: { readonly isPreview: boolean },
): Promise<PriorState> {
  const contents = isPreview ? createPreviewOriginals(stateDirectory) : createOriginalsStore(stateDirectory)
  const stored = await readInventory(stateDirectory)
  requireScriptRecords(stateDirectory, stored)
  const inventory = createInventoryDraft(stored, contents, random)
  return { runState: await readRunState(stateDirectory), pastRuns: await readPastRuns(stateDirectory), inventory }
}

/** Reads the machine's current context. @throws {ApplyError} */
export async function readPresentContext(stateDirectory: string): Promise<ContextReference | undefined> {
  return (await readInventory(stateDirectory))?.context ?? undefined
}

/** Lists the units that the current context has started, enabled or restarted, earliest first. @throws {ApplyError} */
export async function readDeclaredUnits(stateDirectory: string): Promise<readonly string[]> {
  const { resources = [] } = (await readInventory(stateDirectory)) ?? {}
  return resources.flatMap(({ address }) => /^service:(.+)/.exec(address)?.[1] ?? []).map(unitName)
}

/** Adds an account that a rollback has locked to the stored inventory, as a change of context would. @throws {ApplyError} */
export async function recordLockedAccount(
  deps: Pick<ApplyDeps, 'stateDirectory' | 'random'>,
  account: Account,
): Promise<void> {
  const { inventory } = await loadPriorState(deps, { isPreview: false })
  addLockedAccount(inventory, account)
  await writeStateText(join(deps.stateDirectory, INVENTORY_FILE), encodeInventory(inventory.finish(inventory.context)))
}

/** Deletes saved originals that the inventory no longer needs. @throws {ApplyError} */
export async function removeUnneededContents(stateDirectory: string): Promise<void> {
  removeUnnamedContents(stateDirectory, (await readStateText(join(stateDirectory, INVENTORY_FILE))) ?? '')
}

async function readInventory(stateDirectory: string): Promise<Inventory | undefined> {
  const path = join(stateDirectory, INVENTORY_FILE)
  // A commit writes the inventory first, so this order holds without the lock too.
  const wasWritten = hasApplied(stateDirectory)
  const inventory = await readState(path, INVENTORY_FORMAT)
  if (inventory === undefined && wasWritten) throw missingState(path, INVENTORY_FORMAT, APPLIED_CONTEXTS_FILE)
  return inventory
}

/** Refuses to take lost records of scripts for empty ones. A clone drops them on purpose, with its applied contexts. */
function requireScriptRecords(stateDirectory: string, inventory: Inventory | undefined): void {
  const formats = { [RUN_STATE_FILE]: RUN_STATE_FORMAT, [PAST_RUNS_FILE]: PAST_RUNS_FORMAT }
  for (const [name, format] of Object.entries(formats)) {
    const path = join(stateDirectory, name)
    if (inventory?.stateFiles?.includes(name) && !existsSync(path) && hasApplied(stateDirectory))
      throw missingState(path, format, INVENTORY_FILE)
  }
}

function hasApplied(stateDirectory: string): boolean {
  return existsSync(join(stateDirectory, APPLIED_CONTEXTS_FILE))
}
