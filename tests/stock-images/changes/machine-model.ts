import type { Version } from './lab-contexts.ts'
import { accessOf } from './lab-contexts.ts'

/** What a machine should be like, according to the reference. It is written without the agent's code. */
export interface Model {
  readonly current: Version | undefined
  /** Where an undo leads; undefined if there is nothing to undo. */
  readonly undo: { readonly to: Version | undefined } | undefined
  /** The names of the contexts whose commands have run, once for each run. */
  readonly runs: readonly string[]
  /** The revision of the current context's commands that has run or was declined. */
  readonly settled: number | undefined
  /** Every `NAME@REVISION` that has run or was declined. */
  readonly decided: readonly string[]
  /** Those of them that the last run's background programs belong to. Returning to any other stops the programs. */
  readonly owners: readonly string[]
  readonly hasBackground: boolean
  /** Whether an automatic update that waits has taken away the guest's login. */
  readonly isGuestWithdrawn: boolean
}

/** A machine that has never had a context. */
export const NEW_MACHINE: Model = {
  current: undefined,
  undo: undefined,
  runs: [],
  decided: [],
  owners: [],
  settled: undefined,
  hasBackground: false,
  isGuestWithdrawn: false,
}

/** The owner's answer about scripts; empty for none, as in an automatic update. */
export type RerunOption = '' | '--rerun' | '--no-rerun'

/** Returns the machine after it has switched to a version, or to no context. The caller sets `undo`. */
export function switchTo(model: Model, current: Version | undefined, option: RerunOption): Model {
  const stays = current?.context === model.current?.context
  const next = stays
    ? { ...model, current, isGuestWithdrawn: false }
    : { ...model, current, isGuestWithdrawn: false, settled: undefined, owners: [], hasBackground: false }
  if (current === undefined || !isUndecided(next)) return next
  const { context, revision } = current
  const id = `${context.name}@${revision}`
  const decision = { settled: revision, decided: [...next.decided, id] }
  if (option === '--rerun' || !model.runs.includes(context.name)) {
    const owners = context.background === undefined ? [] : [id]
    // Its owner can have a failed script run again at any apply.
    const settled = context.fails === true ? undefined : revision
    return { ...next, ...decision, settled, runs: [...model.runs, context.name], owners, hasBackground: true }
  }
  const stops = next.owners.length > 0 && next.decided.includes(id) && !next.owners.includes(id)
  const kept = stops ? { ...next, settled: undefined, owners: [], hasBackground: false } : next
  if (option === '') return kept
  return { ...kept, ...decision, owners: kept.owners.length === 0 ? [] : [...kept.owners, id] }
}

/** Whether an automatic update must wait, may wait, or must be applied. The user has always edited her exercise. */
export function waitingFor(model: Model, next: Version): 'always' | 'maybe' | 'never' {
  const { context, revision } = next
  if (context.name === 'exercise') return revision === model.current?.revision ? 'never' : 'always'
  if (!isUndecided({ ...model, current: next })) return 'never'
  // A version that has run before needs a decision only if something of it is missing.
  return model.decided.includes(`${context.name}@${revision}`) ? 'maybe' : 'always'
}

/** Whether the owner still has to decide about the current context's commands. */
export function isUndecided({ current, settled }: Model): boolean {
  return current?.context.config?.runcmd !== undefined && settled !== current.revision
}

/** Returns the logins and ports that work, sorted. */
export function expectedAccess({ current, hasBackground, isGuestWithdrawn }: Model): readonly string[] {
  if (current === undefined) return []
  const access = accessOf({ ...current, hasGuest: current.hasGuest && !isGuestWithdrawn })
  return [...access, ...(hasBackground ? (current.context.background ?? []) : [])].sort()
}
