import { join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import { Type } from 'typebox'
import { readState } from './state-text.ts'

/** The machine's current or pending context with placeholders, saved so that it can be replanned. */
export interface SavedContext {
  readonly context: ContextReference
  readonly text: string
  readonly isStrict: boolean
  /** Placeholder values it was applied with; undefined while some are still missing. */
  readonly values: Readonly<Record<string, string>> | undefined
}

const Stored = Type.Object({
  version: Type.Literal(1),
  context: ContextReference,
  text: Type.String(),
  isStrict: Type.Boolean(),
  values: Type.Union([Type.Record(Type.String(), Type.String()), Type.Null()]),
})
const FORMAT = storedFormat('vm-agent/saved-context', Stored, {
  recovery: 'Restore it from a backup, or move it out of the folder and apply the context again.',
})

/** Name of the standing context's file in the state directory. */
export const SAVED_CONTEXT_FILE = 'context.json'

/** Reads the context to replan when cluster values change; undefined if there is none. @throws {ApplyError} */
export async function readSavedContext(stateDirectory: string): Promise<SavedContext | undefined> {
  const stored = await readState(join(stateDirectory, SAVED_CONTEXT_FILE), FORMAT)
  if (stored === undefined) return undefined
  const { version: _, values, ...rest } = stored
  return { ...rest, values: values ?? undefined }
}

/** Encodes a standing context. Save it with mode 0600, because a context may contain secrets. */
export function encodeSavedContext(standing: SavedContext): string {
  return `${JSON.stringify({ version: 1, ...standing, values: standing.values ?? null })}\n`
}
