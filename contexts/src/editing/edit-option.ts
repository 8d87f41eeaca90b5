import { findOption } from '../sections/option-values.ts'
import type { KeySchema } from '../sections/schema.ts'
import { decodeContext } from '../userdata/decode.ts'
import type { ContextDocument } from '../userdata/document.ts'
import { BOOT_BLOCK_BEGIN, SELECTION_SECTION } from '../userdata/known-sections.ts'
import { endOfLine, inOwnLine, lineEndOf, type Splice, splice, startOfLine } from './splice.ts'

/** A key of a section, under any of its spellings. */
export interface OptionPlace {
  readonly section: string
  readonly key: Pick<KeySchema, 'key' | 'aliases'>
}

/**
 * The text with another value for one key, or without the key; every other character stays, comments and order included. A new
 * key goes below the last one of its section, a new section to the end of the text.
 *
 * @param value - undefined takes the key out
 * @returns undefined when the text cannot take that: the value would mean something else there, or the section is encoded
 */
export function setOption(text: string, place: OptionPlace, value: string | undefined): string | undefined {
  const before = decodeContext(text)
  const edited = value === undefined ? withoutOption(text, place) : withOption(text, before, place, value)
  if (edited === undefined || edited === text) return edited
  const after = decodeContext(edited)
  const isSet = optionOf(after, place)?.value === value
  return isSet && meaningOf(before, place) === meaningOf(after, place) ? edited : undefined
}

/** The option of a key; of several spellings, the one that counts. */
export function optionOf({ ini }: Pick<ContextDocument, 'ini'>, { section, key }: OptionPlace) {
  return findOption(ini.sections.get(section), key as KeySchema)
}

/** All lines of the key, since else an earlier one would begin to count. */
function withoutOption(text: string, place: OptionPlace): string | undefined {
  let rest = text
  for (;;) {
    const option = optionOf(decodeContext(rest), place)
    if (option === undefined) return rest
    const { start } = option.keySpan
    const shorter = splice(rest, { from: startOfLine(rest, start.offset), to: endOfLine(rest, start.offset), text: '' })
    if (shorter.length >= rest.length) return undefined
    rest = shorter
  }
}

function withOption(text: string, document: ContextDocument, place: OptionPlace, value: string): string | undefined {
  const option = optionOf(document, place)
  if (option !== undefined) {
    const { start, end } = option.valueSpan
    return splice(text, { from: start.offset, to: end.offset, text: value })
  }
  return splice(text, newOption(text, document, place, `${place.key.key}=${value}`))
}

function newOption(text: string, document: ContextDocument, { section: name }: OptionPlace, line: string): Splice {
  const section = document.ini.sections.get(name)
  const lineEnd = lineEndOf(text)
  if (section !== undefined) {
    const ends = [...section.options.values()].map((other) => other.valueSpan.end.offset)
    return inOwnLine(text, endOfLine(text, Math.max(section.span.end.offset, ...ends)), `${line}${lineEnd}`)
  }
  const at = placeOfSection(text, document, name)
  const isFirst = text.slice(0, at).trim() === ''
  const gap = isFirst || /\n\r?\n$/.test(text.slice(0, at)) ? '' : lineEnd
  const tail = at === text.length ? '' : lineEnd
  return inOwnLine(text, at, `${gap}[${name}]${lineEnd}${line}${lineEnd}${tail}`)
}

/** The choice of plugins stands above all sections, the boot block below them. */
function placeOfSection(text: string, { ini, lines }: ContextDocument, name: string): number {
  const starts = [...ini.sections.values()].map(({ span }) => startOfLine(text, span.start.offset))
  if (name === SELECTION_SECTION && starts.length > 0) return Math.min(...starts)
  const boot = lines.find((line) => line.text.trim().toLowerCase() === `[${BOOT_BLOCK_BEGIN}]`)
  return boot?.offset ?? text.length
}

/** All that a text says besides this key, for comparison. */
function meaningOf({ ini, scripts, bootBlock, foreignParts }: ContextDocument, place: OptionPlace): string {
  const names = [place.key.key, ...(place.key.aliases ?? [])]
  const sections = [...ini.sections.values()].flatMap(({ name, options }) =>
    [...options.values()].flatMap(({ key, value }) =>
      name === place.section && names.includes(key) ? [] : [[name, key, value]],
    ),
  )
  const parts = foreignParts.map(({ contentType }) => contentType)
  return JSON.stringify([sections.sort(), scripts.map((script) => script.text), [...bootBlock.settings], parts])
}
