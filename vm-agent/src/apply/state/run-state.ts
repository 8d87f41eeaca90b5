import { join } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { readStateText } from './state-text.ts'

/**
 * Scripts and run-once commands that have run. Maps each address in the current context to the context or script digest
 * it ran for. It also has a `pastRunKey` for each success that outlasts its context.
 */
export type RunState = ReadonlyMap<string, string>

/** Takes the place of a digest after a step has failed, so that the next apply repeats the step. */
export const FAILED = 'failed'

/** The value of a `pastRunKey`. */
export const SUCCEEDED = 'succeeded'

/** The key under which a program's success is remembered for the life of the machine. */
export function pastRunKey(address: string, digest: string): string {
  return `${digest} ${address}`
}

/** The run state after an undo on a live system, which does not revert what programs have done. */
export function withPastRuns(before: RunState, after: RunState): RunState {
  return new Map([...before, ...[...after].filter(([, value]) => value === SUCCEEDED)])
}

const Stored = Type.Record(Type.String(), Type.String())

/** Name of the run state file in the state directory. */
export const RUN_STATE_FILE = 'runs.json'

/** Reads the run state. An invalid file counts as empty, so scripts run again rather than never. */
export async function readRunState(stateDirectory: string): Promise<RunState> {
  return decodeRunState(await readStateText(join(stateDirectory, RUN_STATE_FILE)))
}

function decodeRunState(text: string | null): RunState {
  return new Map(Object.entries(decodeJson(Stored, text) ?? {}))
}

/** Encodes the run state for saving. */
export function encodeRunState(runState: RunState): string {
  return `${JSON.stringify(Object.fromEntries(runState), null, 2)}\n`
}
