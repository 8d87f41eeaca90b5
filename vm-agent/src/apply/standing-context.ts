import { join } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ContextReference } from '@muster/protocol/wire/machines.ts'
import { Type } from 'typebox'
import { readStateText } from './state-text.ts'

/** A context with placeholders that the machine has, or waits to have: kept so that it can be planned again. */
export interface StandingContext {
  readonly context: ContextReference
  readonly text: string
  readonly isStrict: boolean
  /** Values it was applied with, by name of the placeholder; undefined while it still waits for some. */
  readonly values: Readonly<Record<string, string>> | undefined
}

const Stored = Type.Object({
  version: Type.Literal(1),
  context: ContextReference,
  text: Type.String(),
  isStrict: Type.Boolean(),
  values: Type.Union([Type.Record(Type.String(), Type.String()), Type.Null()]),
})

/** File of it below a state directory. */
export const STANDING_FILE = 'context.json'

/** The context that is to follow its cluster; undefined when there is none, or its record cannot be understood. */
export async function readStandingContext(stateDirectory: string): Promise<StandingContext | undefined> {
  const stored = decodeJson(Stored, await readStateText(join(stateDirectory, STANDING_FILE)))
  if (stored === undefined) return undefined
  const { version: _, values, ...rest } = stored
  return { ...rest, values: values ?? undefined }
}

/** The text in which it is kept, in a file of mode 0600: a context may hold secrets. */
export function encodeStandingContext(standing: StandingContext): string {
  return `${JSON.stringify({ version: 1, ...standing, values: standing.values ?? null })}\n`
}
