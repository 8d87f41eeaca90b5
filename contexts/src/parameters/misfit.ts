import { listTypeOf, splitEntries, unquote } from '../sections/option-values.ts'
import type { KeySchema } from '../sections/schema.ts'
import type { Diagnostic } from '../userdata/diagnostic.ts'
import type { Option } from '../userdata/ini.ts'
import { readIni } from '../userdata/ini-reader.ts'
import { problem } from '../userdata/problem.ts'
import { START, splitLines, trimBlank } from '../userdata/text.ts'
import type { Parameter } from './declarations.ts'
import type { FilledParameters, ParameterValues } from './fill-in.ts'
import { parametersIn, replaceParameters } from './references.ts'

/**
 * Finds the parameter whose value would be more than a value where it is put in: another entry of a list, another field
 * of one, a comment, a second command.
 *
 * The rule for all of them is that reading and filling in can change places: the parts of the filled text have to be the
 * filled parts of the text.
 *
 * @param written - value of an option, with its placeholders
 * @param key - undefined for an option that no plugin reads
 * @returns its name; undefined when all of them fit
 */
export function findMisfit(written: string, key: KeySchema | undefined, filled: FilledParameters): string | undefined {
  const names = parametersIn(written).filter((name) => filled.values.has(name))
  if (names.length === 0) return undefined
  const lists = filled.parameters.filter((one) => isSameList(one, key)).map((one) => one.key)
  const alone = names.find((name) => !fits(written, key, { lists, values: only(name, filled.values) }))
  // One by one they may fit, and together make a comment.
  return alone ?? (fits(written, key, { lists, values: filled.values }) ? undefined : names.at(-1))
}

/** The problem of a value that does not fit. */
export function describeMisfit(parameter: string, { key, valueSpan }: Option): Diagnostic {
  const message = `The value of "${parameter}" does not fit into "${key}": it would be more than one value there, or be cut`
  const hint = 'Leave out commas, colons, semicolons, quotes, and blanks at its ends.'
  return problem('parameter-refused', valueSpan, message, hint)
}

interface Filling {
  readonly values: ParameterValues
  /** Parameters that may bring several entries here. */
  readonly lists: readonly string[]
}

function fits(written: string, key: KeySchema | undefined, { values, lists }: Filling): boolean {
  const names = parametersIn(written)
  // Stands for a value while the text is split; every reader takes it for one word.
  const markOf = (name: string) => `muster_${names.indexOf(name)}_`
  const marked = replaceParameters(written, (name) => (lists.includes(name) && values.get(name)) || markOf(name))
  const filled = replaceParameters(written, (name) => values.get(name) ?? markOf(name))
  const fill = (text: string) =>
    text.replace(/muster_(\d+)_/g, (mark, index: string) => values.get(names[Number(index)] ?? '') ?? mark)
  const expected = partsOf(unquoted(marked), key).map((fields) => fields.map(fill))
  const parts = expected.filter(([first = '', ...others]) => others.length > 0 || first !== '')
  if (JSON.stringify(partsOf(unquoted(filled), key)) !== JSON.stringify(parts)) return false
  return readBack(filled) === filled && (key?.type !== 'command' || isPlain(written, values))
}

/** Entries of a value, and their fields. */
function partsOf(value: string, key: KeySchema | undefined): readonly (readonly string[])[] {
  const type = key === undefined ? undefined : listTypeOf(key)
  if (type === undefined) return key?.type === 'command' ? [splitAt(value, ':')] : value === '' ? [] : [[value]]
  const option = { key: '', value, keySpan: START, valueSpan: START }
  const texts = splitEntries(option, type).map(({ text }) => text)
  switch (type) {
    case 'list':
      return texts.map((text) => [text])
    case 'users':
      return texts.map((text) => text.split(':').map(trimBlank))
    case 'environment':
      return texts.map((text) => splitAt(text, '=').map((field) => unquote(trimBlank(field))))
    case 'ssh-keys':
      return texts.map((text) => splitAt(text, ':').map(trimBlank))
    case 'icons':
      return texts.map((text) => text.split(','))
    case 'repositories':
      return texts.map((text) => text.split('|').map(trimBlank))
  }
}

function splitAt(text: string, separator: string): readonly string[] {
  const at = text.indexOf(separator)
  return at === -1 ? [text] : [text.slice(0, at), text.slice(at + 1)]
}

/** Plugins read values without a pair of quotes around them. */
function unquoted(value: string): string {
  return /^(?:"[^"]+"|'[^']+')$/.test(value) ? value.slice(1, -1) : value
}

/** The value as a reader finds it in its line. */
function readBack(value: string): string | undefined {
  const options = readIni(splitLines(`[a]\nb=${value}`)).sections.get('a')?.options
  return options?.size === 1 ? options.get('b')?.value : undefined
}

/** A shell reads commands: only characters without a meaning to it are put in. */
function isPlain(written: string, values: ParameterValues): boolean {
  return parametersIn(written).every((name) => /^[A-Za-z0-9_./:@%+,=-]*$/.test(values.get(name) ?? ''))
}

function isSameList(parameter: Parameter, key: KeySchema | undefined): boolean {
  return key !== undefined && listTypeOf(key) !== undefined && parameter.type === key.type
}

function only(name: string, values: ParameterValues): ParameterValues {
  return new Map([[name, values.get(name) ?? '']])
}
