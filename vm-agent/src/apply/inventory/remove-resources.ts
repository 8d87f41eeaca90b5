import { describeRemoval } from '@muster/contexts/resources/describe.ts'
import { ApplyError, type ApplyErrorCode } from '../apply-error.ts'
import type { RecordingMachine } from '../create-machine.ts'
import { changeOf, type Execution, note, shownAddress } from '../execution.ts'
import type { PlanRun } from '../plan-run.ts'
import { rememberKeptFile } from '../updates/kept-files.ts'
import { recordAsUntouched } from '../updates/returning.ts'
import { type IncompleteReason, mayBeDeclared } from './incomplete-plan.ts'
import type { ManagedResource } from './inventory.ts'
import { inspectPruned } from './prune.ts'
import { removeEmptyParents } from './release-path.ts'

/** Maximum number of resources listed in a warning. */
const MAX_NAMED = 5

/** Prefix of file resource addresses. */
const PATH = /^(?:path|append):/

/** Errors that stop the whole apply. */
const FATAL = new Set<ApplyErrorCode>(['aborted', 'disk-full', 'state-damaged'])

/** Returns the resources that may be removed now, and reports why the others stay. */
export function chooseRemovals(
  unnamed: readonly ManagedResource[],
  incomplete: IncompleteReason | undefined,
  execution: Execution,
): readonly ManagedResource[] {
  const { staying = [], removed = [] } = Object.groupBy(unnamed, ({ kind }) =>
    mayBeDeclared(kind, incomplete) ? 'staying' : 'removed',
  )
  if (staying.length === 0) return removed
  if (typeof incomplete === 'object') {
    const reason = `the new context has a misspelled key, so ${formatNotRemoved(staying)}`
    execution.notDone.push({ address: 'context', reason, needsRoot: false, hint: 'Correct or remove the key.' })
  } else if (incomplete === 'errors') {
    const message = `the new context has errors, so ${formatNotRemoved(staying)}`
    execution.warnings.push({ address: 'context', code: 'nothing-removed', message })
  }
  return removed
}

function formatNotRemoved(unnamed: readonly ManagedResource[]): string {
  const named = unnamed.slice(0, MAX_NAMED).map(({ address }) => shownAddress(address))
  const rest = unnamed.length > MAX_NAMED ? ` and ${unnamed.length - MAX_NAMED} more` : ''
  return `these resources from the previous context were not removed: ${named.join(', ')}${rest}`
}

/** Whether this apply has removed or restored one of a daemon's files, and leaves that daemon running. */
function needsRestart({ address, paths }: ManagedResource, machine: RecordingMachine, { changes }: Execution): boolean {
  const service = address.replace(/^restart:/, 'service:')
  if (changes.some((one) => one.address === service && one.action === 'remove')) return false
  return paths?.some((start) => [...machine.changedPaths].some((path) => path.startsWith(start))) ?? true
}

/**
 * Removes a resource of an earlier context. If that fails, it warns, and the next apply tries again.
 * @param isRemoved - whether an earlier step of this apply has removed it already
 */
export async function prune(
  managed: ManagedResource,
  machine: RecordingMachine,
  { execution }: PlanRun,
  isRemoved = false,
): Promise<void> {
  const address = shownAddress(managed.address)
  try {
    // Empty parents of other resources may be all that the directory still contains.
    if (managed.kind === 'directory') await removeEmptyParents(machine)
    const isIdle = managed.kind === 'restart' && !needsRestart(managed, machine, execution)
    const finding = await inspectPruned(isIdle ? { ...managed, traces: [] } : managed, machine)
    if (finding.action === 'none' && !isRemoved) {
      rememberKeptFile(managed.address, machine.inventory)
      recordAsUntouched(managed, machine.inventory)
    }
    execution.changes.push(changeOf({ ...managed, summary: describeRemoval(managed) }, finding))
    note(execution, address, [], finding.warnings)
    note(execution, address, [], (await finding.perform?.(machine))?.warnings)
    if (finding.action !== 'none' && PATH.test(managed.address))
      machine.noteChangedPath(managed.address.replace(PATH, ''))
  } catch (error) {
    if (!(error instanceof ApplyError) || FATAL.has(error.code)) throw error
    const { message, hint } = error
    note(
      execution,
      address,
      [],
      [{ code: 'not-removed', message: `could not be removed: ${message}`, ...(hint && { hint }) }],
    )
  }
  machine.inventory.applied.delete(managed.address)
}
