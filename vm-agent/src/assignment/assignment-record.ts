import { join } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Assignment } from '@muster/protocol/wire/assignments.ts'
import { ApplySummary } from '@muster/protocol/wire/machines.ts'
import { Type } from 'typebox'
import { readStateText, writeStateText } from '../apply/state-text.ts'
import { type AssignmentRecord, MoveRequest } from './assignment-state.ts'

/** Name of the record in the state directory, mode 0600: it has the secrets of the cluster. */
const ASSIGNMENT_FILE = 'assignment.json'

const Outcome = Type.Object({
  phase: Type.Union([
    Type.Literal('begun'),
    Type.Literal('waiting'),
    Type.Literal('configured'),
    Type.Literal('failed'),
    Type.Literal('given-up'),
  ]),
  failures: Type.Integer({ minimum: 0 }),
  cuts: Type.Integer({ minimum: 0 }),
  summary: Type.Union([ApplySummary, Type.Null()]),
})
const Stored = Type.Object({
  version: Type.Literal(1),
  cluster: Type.String(),
  assignment: Assignment,
  outcome: Type.Union([Outcome, Type.Null()]),
  /** Older versions restored nothing. */
  isRestored: Type.Optional(Type.Boolean()),
  move: Type.Optional(MoveRequest),
})

/**
 * The assignment of this machine. One that cannot be understood counts as none: the cloud agent gives it again, and a context
 * that is applied again changes nothing.
 *
 * @throws {ApplyError} not-permitted, write-failed - it cannot be read
 */
export async function readAssignment(stateDirectory: string): Promise<AssignmentRecord | undefined> {
  const stored = decodeJson(Stored, await readStateText(join(stateDirectory, ASSIGNMENT_FILE)))
  if (stored === undefined) return undefined
  const { version: _, isRestored = stored.outcome !== null, ...record } = stored
  return { ...record, isRestored }
}

/** Replaces it; undefined removes it. @throws {ApplyError} */
export async function writeAssignment(stateDirectory: string, record: AssignmentRecord | undefined): Promise<void> {
  const text = record === undefined ? null : `${JSON.stringify({ version: 1, ...record })}\n`
  await writeStateText(join(stateDirectory, ASSIGNMENT_FILE), text)
}
