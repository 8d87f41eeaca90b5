import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { ParameterRecord } from '@muster/protocol/wire/contexts/parameters.ts'
import { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { Static } from 'typebox'
import { Type } from 'typebox'
import { ApplyError } from '../apply-error.ts'
import { readState } from './state-text.ts'

/** State file (0600) with the texts and parameter values of the machine's current and previous context. */
export const APPLIED_CONTEXTS_FILE = 'applied-contexts.json'

const AppliedContext = Type.Object({ context: ContextReference, text: Type.String(), parameters: ParameterRecord })
/** Everything that is needed to apply a context again. It may contain secrets. */
export type AppliedContext = Static<typeof AppliedContext>

const Stored = Type.Object({ current: AppliedContext, previous: Type.Optional(AppliedContext) })
const FORMAT = storedFormat('vm-agent/applied-contexts', Stored, {
  recovery:
    'Restore it from a backup, or move it out of the folder. There is then nothing to undo, and the next apply needs its parameters again.',
})

/** What a machine has before its first apply. The digest is that of the empty text, which is not a valid context. */
export const NO_CONTEXT: AppliedContext = {
  context: { name: 'no context', digest: createHash('sha256').digest('hex') },
  text: '',
  parameters: {},
}

/** Returns undefined for `NO_CONTEXT`, and any other context as it is. */
export function unlessNoContext(context: ContextReference): ContextReference | undefined {
  return context.digest === NO_CONTEXT.context.digest ? undefined : context
}

/** What all versions of a context have in common: its ID, or else its file name. */
export function contextKey({ id, name }: Pick<ContextReference, 'id' | 'name'>): string {
  return id ?? name
}

/** Reads what an undo switches to; undefined if there is nothing to undo. @throws {ApplyError} not-permitted */
export async function readPreviousContext(stateDirectory: string): Promise<AppliedContext | undefined> {
  return (await readStored(stateDirectory))?.previous
}

/** Returns the request that undoes the last apply. @throws {ApplyError} nothing-to-undo, not-permitted */
export async function readUndoRequest(stateDirectory: string) {
  const previous = await readPreviousContext(stateDirectory)
  if (previous !== undefined) return { ...previous, isStrict: false, isUndo: true }
  throw new ApplyError('nothing-to-undo', 'there is no apply to undo', {
    hint: 'Undo goes back one step. To go further, apply the context and version that you want.',
  })
}

/** Reads the parameter values of an earlier version of a context, if the machine has one. @throws {ApplyError} */
export async function readKeptParameters(stateDirectory: string, context: ContextReference): Promise<ParameterRecord> {
  const { current = NO_CONTEXT } = (await readStored(stateDirectory)) ?? {}
  return contextKey(current.context) === contextKey(context) ? current.parameters : {}
}

/**
 * Encodes the state after an apply. Repeating an apply leaves the previous context as it is.
 * @param undo - set if the apply was an undo. A partial one can be repeated.
 */
export async function encodeAppliedContexts(
  stateDirectory: string,
  applied: AppliedContext,
  undo?: 'complete' | 'partial',
): Promise<string> {
  if (undo === 'complete') return JSON.stringify({ current: applied })
  const { current = NO_CONTEXT, previous } = (await readStored(stateDirectory)) ?? {}
  const isRepeated = current.text === applied.text && isDeepStrictEqual(current.parameters, applied.parameters)
  return JSON.stringify({ current: applied, previous: isRepeated || undo === 'partial' ? previous : current })
}

async function readStored(stateDirectory: string): Promise<Static<typeof Stored> | undefined> {
  return readState(join(stateDirectory, APPLIED_CONTEXTS_FILE), FORMAT)
}
