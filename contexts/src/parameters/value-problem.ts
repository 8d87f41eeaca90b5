import { MAX_PARAMETER_CHARS } from '@muster/protocol/wire/contexts/parameters.ts'
import { checkSection } from '../sections/check-section.ts'
import type { KeySchema } from '../sections/schema.ts'
import { isError } from '../userdata/diagnostics/diagnostic.ts'
import { START } from '../userdata/text.ts'

/** Validates a value against its schema. Returns undefined if it is valid or empty. Messages never contain secrets. */
export function valueProblem(schema: KeySchema, value: string): { message: string; hint?: string } | undefined {
  if (value.length > MAX_PARAMETER_CHARS) {
    return { message: `The value is longer than ${MAX_PARAMETER_CHARS} characters` }
  }
  const option = { key: schema.key, value, keySpan: START, valueSpan: START }
  const section = { name: 'parameters', span: START, options: new Map([[schema.key, option]]) }
  return checkSection(section, { description: '', keys: [{ ...schema, isRequired: false }] }).find(isError)
}
