import type { Diagnostic } from '../userdata/diagnostics/diagnostic.ts'
import { problem } from '../userdata/diagnostics/problem.ts'
import type { ContextDocument } from '../userdata/document.ts'
import { type Line, type Span, START, spanOf, trimBlank } from '../userdata/text.ts'
import type { FilledParameters } from './fill-in.ts'
import { parametersIn, replaceParameters } from './references.ts'
import { valueInOption } from './uses.ts'

/** A boot block value that contains parameters. */
interface OpenSetting {
  readonly value: string
  readonly span: Span
}

/** Text edits that substitute the parameters in the boot block. */
export interface FilledBootBlock {
  readonly edits: readonly { readonly from: number; readonly to: number; readonly text: string }[]
  readonly diagnostics: readonly Diagnostic[]
}

/** Characters allowed in substituted values. Legacy boot loaders evaluate their settings in a root shell. */
const PLAIN = /^[A-Za-z0-9_./:@%+,=-]*$/
/** Characters allowed inside quotes, which proxy lists need. */
const QUOTED = /^[A-Za-z0-9_./:@%+,=;| -]*$/

/** Matches a value that is fully quoted and contains no characters that are special inside quotes. */
const IN_QUOTES = /^(["'])[^"'`$\\]*\1$/

/** Substitutes the parameters in the boot block, for text that is passed to the boot loader. */
export function fillInBootBlock(document: ContextDocument, filled: FilledParameters): FilledBootBlock {
  const open = openSettings(document)
  const diagnostics = open.flatMap((setting) => problemOf(setting, filled) ?? [])
  if (open.length === 0 && [...document.bootBlock.settings.values()].some(hasParameters)) {
    const message = 'Parameters cannot be substituted in an encoded boot block'
    diagnostics.push(problem('parameter-invalid', document.bootBlock.span ?? START, message, 'Decode the text first.'))
  }
  const edits = open.map(({ value, span }) => {
    const text = replaceParameters(value, (name) => filled.values.get(name))
    return { from: span.start.offset, to: span.end.offset, text }
  })
  return { edits, diagnostics }
}

/**
 * Reports parameters in the boot block at planning time. By then, the boot loader has already read the text with its
 * placeholders unsubstituted.
 */
export function checkBootBlock(document: ContextDocument, filled: FilledParameters): readonly Diagnostic[] {
  return openSettings(document).map((setting) => {
    const message = 'The boot loader does not support parameters: it reads the user-data as is'
    const hint = 'Use the output of "muster context user-data --format plain" as the machine\'s user-data.'
    return unknownIn(setting, filled) ?? problem('parameter-in-boot-block', setting.span, message, hint)
  })
}

function problemOf(setting: OpenSetting, filled: FilledParameters): Diagnostic | undefined {
  const unknown = unknownIn(setting, filled)
  if (unknown !== undefined) return unknown
  const allowed = IN_QUOTES.test(trimBlank(setting.value)) ? QUOTED : PLAIN
  const unsafe = parametersIn(setting.value).find((name) => !allowed.test(filled.values.get(name) ?? ''))
  if (unsafe === undefined) return undefined
  const message = `The value of "${unsafe}" is not allowed in the boot block, which is read by a shell`
  const hint =
    'Use only letters, digits and . / : @ % + , = _ -. Inside quotes, spaces, semicolons and | are also allowed.'
  return problem('parameter-refused', setting.span, message, hint)
}

function unknownIn({ value, span }: OpenSetting, filled: FilledParameters): Diagnostic | undefined {
  const [fault] = parametersIn(value).flatMap((name) => valueInOption(name, filled).problem ?? [])
  return fault === undefined ? undefined : problem(fault.code, span, fault.message, fault.hint)
}

const hasParameters = (text: string) => parametersIn(text).length > 0

/** Returns the settings that contain parameters. Those in an encoded block have no text position and are skipped. */
function openSettings({ bootBlock: { span }, lines }: ContextDocument): readonly OpenSetting[] {
  if (span === undefined) return []
  return lines.slice(span.start.line - 1, span.end.line).flatMap(openSetting)
}

function openSetting(line: Line): readonly OpenSetting[] {
  const separator = line.text.indexOf('=')
  if (separator === -1 || /^[ \t]*#/.test(line.text)) return []
  const value = line.text.slice(separator + 1)
  return !hasParameters(value) ? [] : [{ value, span: spanOf(line, separator + 1) }]
}
