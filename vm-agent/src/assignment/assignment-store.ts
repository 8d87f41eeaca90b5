import { join } from 'node:path'
import { cacheFormat } from '@muster/protocol/stored/stored-format.ts'
import { Assignment, AssignmentSummary } from '@muster/protocol/wire/clusters/assignments.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import { ApplyError } from '../apply/apply-error.ts'
import { readState, writeStateText } from '../apply/state/state-text.ts'
import { type AssignmentRecord, type AssignmentState, PendingMove, restoredState } from './assignment-state.ts'
import { type AssignmentEffect, type AssignmentEvent, nextAssignment } from './next-assignment.ts'

/** Name of the assignment file in the state directory. It has mode 0600 because it contains cluster secrets. */
const ASSIGNMENT_FILE = 'assignment.json'

const Outcome = Type.Object({
  phase: Type.Union([
    Type.Literal('begun'),
    Type.Literal('waiting'),
    Type.Literal('configured'),
    Type.Literal('partial'),
    Type.Literal('failed'),
    Type.Literal('given-up'),
  ]),
  failures: Type.Integer({ minimum: 0 }),
  cuts: Type.Integer({ minimum: 0 }),
  summary: Type.Union([AssignmentSummary, Type.Null()]),
})
const Stored = Type.Object({
  version: Type.Literal(1),
  cluster: Type.String(),
  assignment: Assignment,
  outcome: Type.Union([Outcome, Type.Null()]),
  hasFailed: Type.Optional(Type.Literal(true)),
  move: Type.Optional(PendingMove),
})
/** The cloud agent resends the assignment, and reapplying a context is harmless. */
const FORMAT = cacheFormat('vm-agent/assignment', Stored)

/** This machine's assignment state, in memory and on disk. */
export interface AssignmentStore {
  state(): AssignmentState
  /** Loads the state of an earlier run. Call it only after the agent has checked that this machine is not a clone. */
  restore(): Promise<void>
  /** Applies an event and saves the new state. @returns the effects to run */
  take(event: AssignmentEvent): Promise<readonly AssignmentEffect[]>
}

/** Creates a store without an assignment. */
export function createAssignmentStore({
  clock,
  log,
  stateDirectory,
}: {
  readonly clock: Clock
  readonly log: Log
  readonly stateDirectory: string
}): AssignmentStore {
  const mutex = createMutex()
  let state = restoredState(undefined)

  /** Only logs a failure: a full disk must not stop the machine. At worst, the context is reapplied after a restart. */
  async function save(next: AssignmentRecord | undefined): Promise<void> {
    try {
      await writeAssignment(stateDirectory, next)
    } catch (error) {
      if (!(error instanceof ApplyError)) throw error
      log.error({ code: error.code, error }, 'cannot save the assignment')
    }
  }

  return {
    state: () => state,
    async restore() {
      try {
        state = restoredState(await readAssignment(stateDirectory))
      } catch (error) {
        if (!(error instanceof ApplyError)) throw error
        log.warn(
          { code: error.code, error },
          'cannot read the saved assignment; fetching it from the cloud agent again',
        )
      }
    },
    take: (event) =>
      mutex(async () => {
        const next = nextAssignment(state, event, clock.monotonic())
        if (next.state.record !== state.record) await save(next.state.record)
        state = next.state
        return next.effects
      }),
  }
}

/**
 * Reads this machine's assignment.
 * @throws {ApplyError} not-permitted, write-failed - the file cannot be read
 */
export async function readAssignment(stateDirectory: string): Promise<AssignmentRecord | undefined> {
  const stored = await readState(join(stateDirectory, ASSIGNMENT_FILE), FORMAT)
  if (stored === undefined) return undefined
  const { version: _, ...record } = stored
  return record
}

/** Saves the assignment; undefined deletes it. @throws {ApplyError} */
export async function writeAssignment(stateDirectory: string, record: AssignmentRecord | undefined): Promise<void> {
  const text = record === undefined ? null : `${JSON.stringify({ version: 1, ...record })}\n`
  await writeStateText(join(stateDirectory, ASSIGNMENT_FILE), text)
}
