import { join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import { type Static, Type } from 'typebox'
import { readState, readStateText, writeStateText } from './state-text.ts'

const FILE = 'unfinished-apply.json'

const UnfinishedApply = Type.Object({
  text: Type.String(),
  context: ContextReference,
  parameters: Type.Optional(Type.Record(Type.String(), Type.String())),
  isStrict: Type.Boolean(),
  isUndo: Type.Optional(Type.Boolean()),
  isAutomatic: Type.Optional(Type.Boolean()),
  /** How often the agent has resumed it. */
  resumptions: Type.Integer(),
})
/** The request of an apply that installs packages. It is saved while the apply runs, and so outlives only a crash. */
export type UnfinishedApply = Static<typeof UnfinishedApply>

const FORMAT = storedFormat('vm-agent/unfinished-apply', UnfinishedApply, {
  recovery: 'Move it out of the folder, and apply the context again.',
})

/** Returns undefined if there is none. @throws {ApplyError} */
export async function readUnfinishedApply(stateDirectory: string): Promise<UnfinishedApply | undefined> {
  return readState(join(stateDirectory, FILE), FORMAT)
}

/** Saves the request (0600), or deletes it for `undefined`. @throws {ApplyError} */
export async function writeUnfinishedApply(stateDirectory: string, apply: UnfinishedApply | undefined): Promise<void> {
  const path = join(stateDirectory, FILE)
  if (apply !== undefined) await writeStateText(path, JSON.stringify(apply))
  else if ((await readStateText(path)) !== null) await writeStateText(path, null)
}
