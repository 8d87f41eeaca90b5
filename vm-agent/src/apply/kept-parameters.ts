import { join } from 'node:path'
import { NO_VALUES, type ParameterSources, type ParameterValues } from '@muster/contexts/parameters/fill-in.ts'
import type { ParameterOrigin } from '@muster/contexts/parameters/origins.ts'
import type { ContextDocument } from '@muster/contexts/userdata/document.ts'
import { PARAMETERS_SECTION } from '@muster/contexts/userdata/known-sections.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ParameterRecord } from '@muster/protocol/wire/parameters.ts'
import { Type } from 'typebox'
import type { ApplyRequest } from './apply-report.ts'
import { readStateText } from './state-text.ts'

type Name = Pick<ApplyRequest['context'], 'id' | 'name'>

const Stored = Type.Object({
  version: Type.Literal(1),
  /** Id of the context, or for one without the name of its file. */
  context: Type.String(),
  values: ParameterRecord,
})

/** File below a state directory with the values that were filled in for the context of the machine; of mode 0600. */
export const PARAMETERS_FILE = 'parameters.json'

/**
 * Values for the parameters of a context: those that come with the request, and those that the machine has from an earlier
 * version.
 *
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
  return stored?.context === markOf(context) ? new Map(Object.entries(stored.values)) : NO_VALUES
}

/** The text in which the values of an apply are kept; null when it had none. */
export function encodeParameters(context: Name, origins: readonly ParameterOrigin[]): string | null {
  const filledIn = origins.filter(({ source }) => source === 'given' || source === 'kept')
  if (filledIn.length === 0) return null
  const values = Object.fromEntries(filledIn.map(({ parameter, value }) => [parameter.key, value]))
  return `${JSON.stringify({ version: 1, context: markOf(context), values })}\n`
}

function markOf({ id, name }: Name): string {
  return id ?? name
}
