import { withEncodedLine } from '../userdata/context-parts.ts'
import type { Diagnostic } from '../userdata/diagnostics/diagnostic.ts'
import type { Option, Section } from '../userdata/ini/ini.ts'
import { type Position, type Span, spanWithin } from '../userdata/text.ts'

/**
 * A copy of a section with synthetic spans, one option per line. These spans always identify an option and a range of
 * its value. Real spans may not: all values of an encoded part share one span, and substitution changes a value's
 * length.
 */
export interface SectionCopy {
  readonly section: Section
  /** Maps a span in the copy to the span in the original text. */
  originalSpan(span: Span): Span
  /** Maps a diagnostic for the copy to the original text. */
  inText(problem: Diagnostic): Diagnostic
  /**
   * Returns the original section without the list entries or whole options at these spans of the copy. Returns
   * undefined if no span matches an option.
   */
  without(spans: readonly Span[], isList: (key: string) => boolean): Section | undefined
}

/** Line number of the header in the copy. The options follow, one per line. */
const HEADER_LINE = 1

/** Copies a section. Options keep their text order, which decides between aliases of one key. */
export function copySection(original: Section): SectionCopy {
  const options = [...original.options.values()].sort((a, b) => a.keySpan.start.offset - b.keySpan.start.offset)
  const copies = new Map<string, Option>()
  let offset = 1
  for (const [index, option] of options.entries()) {
    const line = HEADER_LINE + 1 + index
    const at = (from: number, length: number) => spanAt({ offset, line, column: 1 }, from, length)
    const keySpan = at(0, option.key.length)
    copies.set(option.key, { ...option, keySpan, valueSpan: at(option.key.length + 1, option.value.length) })
    offset += option.key.length + option.value.length + 2
  }
  const optionAt = (span: Span) => options[span.start.line - HEADER_LINE - 1]
  const originalSpan = (span: Span) => {
    const option = optionAt(span)
    if (option === undefined) return original.span
    const from = indexInValue(span, option)
    if (from < 0) return option.keySpan
    const length = lengthOf(span)
    return length === option.value.length ? option.valueSpan : spanWithin(option.valueSpan, option.value, from, length)
  }
  return {
    section: { ...original, span: spanAt({ offset: 0, line: HEADER_LINE, column: 1 }, 0, 0), options: copies },
    originalSpan,
    inText(problem) {
      const message = withEncodedLine(problem.message, optionAt(problem.span)?.encodedLine)
      return { ...problem, message, span: originalSpan(problem.span) }
    },
    without(spans, isList) {
      const rest = new Map(original.options)
      let isChanged = false
      for (const span of spans) {
        const option = rest.get(optionAt(span)?.key ?? '')
        if (option === undefined) continue
        const from = indexInValue(span, option)
        const to = from + lengthOf(span)
        const isAll = from < 0 || lengthOf(span) >= option.value.length || !isList(option.key)
        if (isAll) rest.delete(option.key)
        else rest.set(option.key, { ...option, leftOut: [...(option.leftOut ?? []), { from, to }] })
        isChanged = true
      }
      return isChanged ? { ...original, options: rest } : undefined
    },
  }
}

/**
 * Prepares a section for plugins: drops non-list values that are already known to be unusable, and strips one pair of
 * surrounding quotes from each value.
 */
export function tidySection(section: Section, isList: (key: string) => boolean): Section {
  const options = new Map<string, Option>()
  for (const [key, option] of section.options) {
    if (option.leftOut === undefined || isList(key)) options.set(key, withoutQuotes(option))
  }
  return { ...section, options }
}

function withoutQuotes(option: Option): Option {
  const { value, valueSpan, leftOut } = option
  if (!/^(?:"[^"]+"|'[^']+')$/.test(value)) return option
  const inner = value.slice(1, -1)
  const unquoted = { ...option, value: inner, valueSpan: spanWithin(valueSpan, value, 1, inner.length) }
  if (leftOut === undefined) return unquoted
  return { ...unquoted, leftOut: leftOut.map(({ from, to }) => ({ from: from - 1, to: to - 1 })) }
}

/** Returns the index in the value at which a span of the copy starts. Negative if it is in the key. */
function indexInValue(span: Span, option: Option): number {
  return span.start.column - 1 - (option.key.length + 1)
}

function lengthOf({ start, end }: Span): number {
  return end.offset - start.offset
}

function spanAt(line: Position, from: number, length: number): Span {
  const at = (index: number): Position => ({
    offset: line.offset + index,
    line: line.line,
    column: line.column + index,
  })
  return { start: at(from), end: at(from + length) }
}
