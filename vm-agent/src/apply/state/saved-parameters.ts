import { join } from 'node:path'
import { NO_VALUES, type ParameterSources, type ParameterValues } from '@muster/contexts/parameters/fill-in.ts'
import type { ParameterOrigin } from '@muster/contexts/parameters/origins.ts'
import type { ContextDocument } from '@muster/contexts/userdata/document.ts'
import { PARAMETERS_SECTION } from '@muster/contexts/userdata/known-sections.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ParameterRecord } from '@muster/protocol/wire/contexts/parameters.ts'
import { Type } from 'typebox'
import type { ApplyRequest } from '../apply-report.ts'
import { readStateText } from './state-text.ts'

type Name = Pick<ApplyRequest['context'], 'id' | 'name'>

const Stored = Type.Object({
  version: Type.Literal(1),
  /** The context's ID, or its file name if it has no ID. */
  context: Type.String(),
  values: ParameterRecord,
})

/** State file (0600) with the parameter values of the machine's current context. */
export const PARAMETERS_FILE = 'parameters.json'

/**
 * Returns the parameter values given in the request and those saved from an earlier version of the context.
 * @throws {ApplyError} not-permitted
 */
export async function parametersFor(
  stateDirectory: string,
  { context, parameters = {} }: Pick<ApplyRequest, 'context' | 'parameters'>,
  { ini }: Pick<ContextDocument, 'ini'>,
): Promise<ParameterSources> {
  const given = new Map(Object.entries(parameters))
  if (!ini.sections.has(PARAMETERS_SECTION)) return { given, kept: NO_VALUES }
  return { given, kept: await readKept(stateDirectory, context) }
}

async function readKept(stateDirectory: string, context: Name): Promise<ParameterValues> {
  const stored = decodeJson(Stored, await readStateText(join(stateDirectory, PARAMETERS_FILE)))
  return stored?.context === contextKey(context) ? new Map(Object.entries(stored.values)) : NO_VALUES
}

/** Encodes an apply's parameter values for saving; null if there are none. */
export function encodeParameters(context: Name, origins: readonly ParameterOrigin[]): string | null {
  const filledIn = origins.filter(({ source }) => source === 'given' || source === 'kept')
  if (filledIn.length === 0) return null
  const values = Object.fromEntries(filledIn.map(({ parameter, value }) => [parameter.key, value]))
  return `${JSON.stringify({ version: 1, context: contextKey(context), values })}\n`
}

function contextKey({ id, name }: Name): string {
  return id ?? name
}
