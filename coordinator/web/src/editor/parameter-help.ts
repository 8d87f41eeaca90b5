import type { Completion, CompletionResult } from '@codemirror/autocomplete'
import { PARAMETER_ATTRIBUTES, PARAMETER_TYPES, readParameters } from '@muster/contexts/parameters/declarations.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'

/**
 * Completes types and attributes in the `[parameters]` section.
 *
 * @param at - cursor offset
 */
export function completeDeclaration(before: string, at: number): CompletionResult | null {
  const type = /^[\w-]+\s*[=:]\s*([\w-]*)$/.exec(before)
  if (type !== null) return { from: at - (type[1] ?? '').length, options: TYPES }
  const attribute = /^[\w-]+\.(\w*)$/.exec(before)
  return attribute === null ? null : { from: at - (attribute[1] ?? '').length, options: ATTRIBUTES }
}

/** Completes `{{parameter.NAME}}` in a value with the parameters that the text declares. */
export function completeReference(before: string, at: number, text: () => string): CompletionResult | null {
  const typed = /\{\{[\w.-]*$/.exec(before)?.[0]
  if (typed === undefined) return null
  const options = readParameters(decodeContext(text())).parameters.map(
    ({ key, type, description }): Completion => ({
      label: `{{parameter.${key}}}`,
      detail: type,
      type: 'variable',
      ...(description === '' ? {} : { info: description }),
    }),
  )
  return options.length === 0 ? null : { from: at - typed.length, options }
}

/** Returns hover help for a line in the `[parameters]` section, or undefined if the line is not recognized. */
export function explainDeclaration(line: string): readonly string[] | undefined {
  if (line.startsWith('[')) return ['Parameters', 'Values that are set when the context is applied.']
  const [, name = '', attribute, value = ''] = /^([\w-]+)(?:\.(\w+))?\s*[=:]\s*(.*)$/.exec(line) ?? []
  const meaning =
    attribute === undefined
      ? PARAMETER_TYPES[value.trim().toLowerCase()]?.meaning
      : Object.entries(PARAMETER_ATTRIBUTES).find(([known]) => known === attribute.toLowerCase())?.[1]
  return meaning === undefined ? undefined : [name, meaning, `Use {{parameter.${name}}} in a value.`]
}

const TYPES: readonly Completion[] = Object.entries(PARAMETER_TYPES).map(([label, { meaning }]) => ({
  label,
  type: 'type',
  info: meaning,
}))

const ATTRIBUTES: readonly Completion[] = Object.entries(PARAMETER_ATTRIBUTES).map(([label, info]) => ({
  label,
  apply: `${label} = `,
  type: 'property',
  info,
}))
