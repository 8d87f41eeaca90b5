import type { ChangeAction } from '@muster/contexts/resources/change.ts'
import type { Resource, ResourceKind, Undo } from '@muster/contexts/resources/resource.ts'
import type { TargetMachine } from '../machine.ts'
import type { WarningCode } from '../warning-codes.ts'

/** A problem that does not stop the apply. */
export interface HandlerWarning {
  readonly code: WarningCode
  readonly message: string
  /** What to do about it, as full sentences. */
  readonly hint?: string
}

/** Result of making a change. */
export interface Performed {
  readonly warnings?: readonly HandlerWarning[]
  /** Additions to the notes of the `Finding`. */
  readonly notes?: readonly string[]
  /** Parts of the change that could not be made after all. */
  readonly notDone?: readonly NotDoneNote[]
  /** Whether none of it was made. @default false */
  readonly isUnchanged?: boolean
}

/** Something that cannot be done on this machine, and why. */
export interface NotDoneNote {
  readonly reason: string
  readonly needsRoot: boolean
  /** What to do about it, as full sentences. */
  readonly hint?: string
  /** Whether the step is deliberately not run here, as under `--root`. It is listed, but is not a failure. */
  readonly isSkipped?: boolean
}

/** The change that one resource needs on this machine. */
export interface Finding {
  readonly action: ChangeAction
  /** How precisely the change can be undone here. @default the default for the resource kind */
  readonly undo?: Undo
  /** Human-readable differences. Must not contain secrets. */
  readonly notes?: readonly string[]
  /** See `Change.accountChanges`. */
  readonly accountChanges?: readonly string[]
  readonly notDone?: readonly NotDoneNote[]
  readonly warnings?: readonly HandlerWarning[]
  /** Makes the change. Present for every action except `none`. */
  readonly perform?: (machine: TargetMachine) => Promise<Performed | undefined>
}

/** A resource of one kind. */
export type ResourceOf<K extends ResourceKind> = Extract<Resource, { kind: K }>

/**
 * Implements one resource kind. `inspect` compares the desired state with the machine and changes nothing. The
 * `perform` function that it returns makes the change through the journaled methods of `TargetMachine`, which makes it
 * undoable.
 */
export interface ResourceHandler<K extends ResourceKind> {
  readonly kind: K
  inspect(desired: ResourceOf<K>, machine: TargetMachine): Promise<Finding>
}

/** No change is needed. */
export const UP_TO_DATE: Finding = { action: 'none' }

/** Returns a finding that changes nothing and reports why the resource cannot be applied here. */
export function notDoneHere(reason: string, needsRoot: boolean): Finding {
  return { action: 'none', notDone: [{ reason, needsRoot }], notes: [`not done: ${reason}`] }
}

/** Returns a finding that changes nothing and only warns. */
export function warning(code: HandlerWarning['code'], message: string): Finding {
  return { ...UP_TO_DATE, warnings: [{ code, message }], notes: [message] }
}
