import { join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { Type } from 'typebox'
import { readState } from './state-text.ts'

/**
 * Scripts and run-once commands that have run. Maps each address in the current context to the context or script digest
 * it ran for. It also records which of their openings are open.
 */
export type RunState = ReadonlyMap<string, string>

/** Takes the place of a digest after a step has failed, so that the next apply repeats the step. */
export const FAILED = 'failed'

const Stored = Type.Record(Type.String(), Type.String())
export const RUN_STATE_FORMAT = storedFormat('vm-agent/runs', Stored, {
  recovery: 'Restore it from a backup, or write {} into it. Scripts may then run again, so check the plan first.',
})

/** Name of the run state file in the state directory. */
export const RUN_STATE_FILE = 'runs.json'

/** Reads the run state. @throws {ApplyError} */
export async function readRunState(stateDirectory: string): Promise<RunState> {
  return new Map(Object.entries((await readState(join(stateDirectory, RUN_STATE_FILE), RUN_STATE_FORMAT)) ?? {}))
}

/** Encodes the run state for saving. */
export function encodeRunState(runState: RunState): string {
  return `${JSON.stringify(Object.fromEntries(runState), null, 2)}\n`
}

/** Prefix of the keys for addresses that no context declares, and that must not be removed yet; see `keepAccess`. */
export const KEPT = 'kept:'

/** Returns the address of the memberships that contexts and their scripts have given in a group. */
export function membersOf(group: string): string {
  return `member:${group}`
}
