import type { Plan } from '@muster/contexts/plan/plan.ts'
import type { Change } from '@muster/contexts/resources/change.ts'
import { describeResource } from '@muster/contexts/resources/describe.ts'
import { addressOf, type Resource, UNDO_BY_KIND } from '@muster/contexts/resources/resource.ts'
import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { ApplyError, type ApplyErrorCode, throwIfStopped } from './apply-error.ts'
import type { ApplyProgress, ApplyWarning, NotDone } from './apply-report.ts'
import type { NotedMachine } from './create-machine.ts'
import { type Finding, type HandlerWarning, type NotDoneNote, notDoneHere } from './handlers/handler.ts'
import { inspectResource } from './handlers/registry.ts'
import { inspectGivenUp, resourcesToGiveUp } from './memory/give-up.ts'
import type { MadeResource } from './memory/machine-memory.ts'
import { removeEmptyParents } from './memory/release-path.ts'
import { performRemembered, rememberName, rememberResult } from './memory/remember-change.ts'
import { isRefusedWhenStrict } from './warning-codes.ts'

/** Longest address that is shown; keys of accounts are longer. */
const MAX_ADDRESS_LENGTH = 80
/** How the addresses of files begin. */
const PATH = 'path:'

/** Progress of an execution; grows while a plan is executed, and stays when that fails. */
export interface Execution {
  readonly changes: Change[]
  readonly notDone: NotDone[]
  readonly warnings: ApplyWarning[]
}

/** Why a plan is not all that its context asks for. */
export type PlanLack = 'errors' | 'waiting'

/** Choices of `executePlan`. */
export interface ExecuteOptions {
  readonly isStrict: boolean
  /**
   * Why the plan is not all that its context asks for: it has errors, or waits for its cluster. What is missing may be what an
   * earlier context has made, so nothing of that goes. Undefined: the plan is whole.
   */
  readonly lack?: PlanLack | undefined
  /** Resources that cannot be made are reported as not done, and the others are made. @default false */
  readonly canLeaveOut?: boolean
  readonly onProgress?: ((progress: ApplyProgress) => void) | undefined
}

/** Most resources that a warning names. */
const MAX_NAMED = 5

function nothingRemoved(unnamed: readonly MadeResource[]): ApplyWarning {
  const named = unnamed.slice(0, MAX_NAMED).map(({ address }) => shownAddress(address))
  const rest = unnamed.length > MAX_NAMED ? ` and ${unnamed.length - MAX_NAMED} more` : ''
  const message = `while this context has errors, nothing of the previous one is removed: ${named.join(', ')}${rest}`
  return { address: 'context', code: 'nothing-removed', message }
}

/** One thing to do. @returns why something of it was not done, if so */
interface Step {
  readonly address: string
  readonly summary: string
  readonly run: () => Promise<string | undefined>
}

/**
 * Gives up what earlier contexts have made and this plan does not name, and then goes through the plan: looks at each
 * resource when its turn comes, since what came before may have changed what it needs, and makes the change. On a
 * dry-run machine that happens in memory.
 *
 * @throws {ApplyError} the first failure; what was done until then is in `execution`, and taking it back is the
 *   caller's part
 */
export async function executePlan(
  plan: Plan,
  machine: NotedMachine,
  execution: Execution,
  options: ExecuteOptions,
): Promise<void> {
  const unnamed = resourcesToGiveUp(machine.memory, plan)
  if (options.lack === 'errors' && unnamed.length > 0) execution.warnings.push(nothingRemoved(unnamed))
  const goes = (options.lack === undefined ? unnamed : []).map(
    (made): Step => ({
      address: shownAddress(made.address),
      summary: `remove ${made.summary}`,
      run: () => giveUp(made, machine, execution),
    }),
  )
  const comes = plan.resources.map(
    (resource): Step => ({
      address: shownAddress(addressOf(resource)),
      summary: describeResource(resource),
      run: () => executeResource(resource, machine, execution, options),
    }),
  )
  const total = goes.length + comes.length
  const place = { total, machine, options, countChanges: createChangeCount(execution) }
  for (const [index, step] of goes.entries()) await runStep(step, { ...place, index })
  if (goes.length > 0) await removeEmptyParents(machine)
  for (const [index, step] of comes.entries()) await runStep(step, { ...place, index: goes.length + index })
  await rememberResult(plan.resources, machine)
}

interface StepPlace {
  readonly index: number
  readonly total: number
  readonly machine: NotedMachine
  readonly options: ExecuteOptions
  countChanges(): number
}

/** Looks at each entry once: a plan may have many thousands. */
function createChangeCount({ changes }: Execution): () => number {
  let [seen, count] = [0, 0]
  return () => {
    for (; seen < changes.length; seen += 1) if (changes[seen]?.action !== 'none') count += 1
    return count
  }
}

async function runStep({ address, summary, run }: Step, place: StepPlace): Promise<void> {
  const { index, total, machine, options, countChanges } = place
  throwIfStopped(machine.setting.signal)
  const tell = (phase: ApplyProgress['phase'], message?: string) =>
    options.onProgress?.({
      index: index + 1,
      total,
      changes: countChanges(),
      address,
      phase,
      ...(message === undefined ? {} : { message }),
    })
  tell('started', printable(summary))
  try {
    const notDone = await run()
    tell(notDone === undefined ? 'done' : 'not-done', notDone)
  } catch (error) {
    tell('failed', error instanceof ApplyError ? error.message : undefined)
    throw error
  }
}

/** Makes one resource so. @returns why something of it was not done, if so */
async function executeResource(
  resource: Resource,
  machine: NotedMachine,
  execution: Execution,
  options: ExecuteOptions,
): Promise<string | undefined> {
  const address = shownAddress(addressOf(resource))
  const inspect = options.canLeaveOut === true ? inspectOrLeaveOut : inspectResource
  const finding = await inspect(resource, machine)
  const title = { address: addressOf(resource), kind: resource.kind, summary: describeResource(resource) }
  execution.changes.push(changeOf(title, finding))
  note(execution, address, finding.notDone, finding.warnings)
  refuseWhenStrict(finding.notDone, finding.warnings, options)
  const { perform } = finding
  const performed =
    finding.action === 'none' || perform === undefined
      ? rememberName(resource, machine.memory)
      : await performRemembered(resource, machine, perform)
  note(execution, address, performed?.notDone, performed?.warnings)
  refuseWhenStrict(performed?.notDone, performed?.warnings, options)
  if (finding.action !== 'none' && 'path' in resource) machine.noteChangedPath(resource.path)
  return finding.notDone?.[0]?.reason ?? performed?.notDone?.[0]?.reason
}

/** Failures that concern one resource, and show before anything of it is made. */
const LEFT_OUT: ReadonlySet<ApplyErrorCode> = new Set<ApplyErrorCode>([
  'accounts-full',
  'disk-full',
  'link-loop',
  'too-large',
  'unknown-account',
  'wrong-type',
])

async function inspectOrLeaveOut(resource: Resource, machine: NotedMachine): Promise<Finding> {
  try {
    return await inspectResource(resource, machine)
  } catch (error) {
    if (!(error instanceof ApplyError) || !LEFT_OUT.has(error.code)) throw error
    return notDoneHere(error.hint === undefined ? error.message : `${error.message}. ${error.hint}`, false)
  }
}

/** Failures after which nothing else can be done either. */
const FATAL = new Set<ApplyErrorCode>(['aborted', 'disk-full'])

/** Gives up what an earlier context has made. What cannot go now is told, and tried again at the next apply. */
async function giveUp(made: MadeResource, machine: NotedMachine, execution: Execution): Promise<string | undefined> {
  const address = shownAddress(made.address)
  try {
    // They may be all that is left in it.
    if (made.kind === 'directory') await removeEmptyParents(machine)
    const finding = await inspectGivenUp(made, machine)
    execution.changes.push(changeOf(made, finding))
    note(execution, address, [], finding.warnings)
    note(execution, address, [], (await finding.perform?.(machine))?.warnings)
    if (finding.action !== 'none' && made.address.startsWith(PATH))
      machine.noteChangedPath(made.address.slice(PATH.length))
    return undefined
  } catch (error) {
    if (!(error instanceof ApplyError) || FATAL.has(error.code)) throw error
    note(execution, address, [], [{ code: 'not-given-up', message: `could not be removed: ${error.message}` }])
    return error.message
  }
}

function changeOf({ address, kind, summary }: Pick<Change, 'address' | 'kind' | 'summary'>, finding: Finding): Change {
  const { action, undo = UNDO_BY_KIND[kind], notes = [] } = finding
  return { action, address, kind, undo, summary, notes }
}

function note(
  execution: Execution,
  address: string,
  notDone: readonly NotDoneNote[] = [],
  warnings: readonly HandlerWarning[] = [],
): void {
  for (const one of notDone) execution.notDone.push({ address, ...one })
  for (const one of warnings) execution.warnings.push({ address, ...one })
}

function refuseWhenStrict(
  notDone: readonly NotDoneNote[] = [],
  warnings: readonly HandlerWarning[] = [],
  options: ExecuteOptions,
): void {
  if (!options.isStrict) return
  const problem = notDone[0]?.reason ?? warnings.find(({ code }) => isRefusedWhenStrict(code))?.message
  if (problem === undefined) return
  throw new ApplyError('not-done', problem, {
    hint:
      notDone[0]?.needsRoot === true ? 'Run as root, or without --strict.' : 'Correct this, or run without --strict.',
  })
}

function shownAddress(address: string): string {
  return shorten(printable(address), MAX_ADDRESS_LENGTH)
}
