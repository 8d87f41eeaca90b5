/** A position in a text. `offset` is in UTF-16 units from 0; `line` and `column` start at 1. */
export interface Position {
  readonly offset: number
  readonly line: number
  readonly column: number
}

/** A range of a text, `end` exclusive. */
export interface Span {
  readonly start: Position
  readonly end: Position
}

/** One line of a text. The terminator is stored separately so that printing is lossless. */
export interface Line {
  readonly number: number
  readonly offset: number
  readonly text: string
  readonly terminator: '' | '\n' | '\r\n'
  /** Number of characters removed before `text`. @default 0 */
  readonly shift?: number
}

/** The empty span at the start of a text, for diagnostics about the whole text. */
export const START: Span = { start: { offset: 0, line: 1, column: 1 }, end: { offset: 0, line: 1, column: 1 } }

/** Splits at LF; joining `text` and `terminator` of all lines gives the text back. An empty text has no line. */
export function splitLines(text: string): readonly Line[] {
  const lines: Line[] = []
  let offset = 0
  while (offset < text.length) {
    const feed = text.indexOf('\n', offset)
    const end = feed === -1 ? text.length : feed
    const hasReturn = feed > offset && text[feed - 1] === '\r'
    const terminator = feed === -1 ? '' : hasReturn ? '\r\n' : '\n'
    lines.push({ number: lines.length + 1, offset, text: text.slice(offset, hasReturn ? end - 1 : end), terminator })
    offset = end + 1
  }
  return lines
}

/** Part of one line, from index `from` up to index `to` of its text. @default to - the end of the line */
export function spanOf(line: Line, from = 0, to = line.text.length): Span {
  return { start: positionIn(line, from), end: positionIn(line, to) }
}

/** From the start of one line to the end of another. */
export function spanFrom(first: Line, last: Line): Span {
  return { start: positionIn(first, 0), end: positionIn(last, last.text.length) }
}

/**
 * Returns a subrange of a single-line span whose length matches `text`. Otherwise returns the whole span, as for values
 * from an encoded part.
 */
export function spanWithin(span: Span, text: string, from: number, length: number): Span {
  if (span.end.offset - span.start.offset !== text.length || span.start.line !== span.end.line) return span
  return { start: movedBy(span.start, from), end: movedBy(span.start, from + length) }
}

/** Trims ASCII whitespace only, as the legacy parsers did. */
export function trimBlank(text: string): string {
  let start = 0
  let end = text.length
  while (start < end && isBlankChar(text.charCodeAt(start))) start += 1
  while (end > start && isBlankChar(text.charCodeAt(end - 1))) end -= 1
  return text.slice(start, end)
}

/** Whether a text contains only ASCII whitespace. */
export function isBlank(text: string): boolean {
  return trimBlank(text) === ''
}

/** Whether this UTF-16 unit is ASCII white space. */
export function isBlankChar(unit: number): boolean {
  return unit === 0x20 || (unit >= 0x09 && unit <= 0x0d)
}

/** Replaces Unicode spaces from web pages and word processors with plain ones, and removes zero-width characters. */
export function plainBlanks(text: string): string {
  if (!/[^\0-\u007f]/.test(text)) return text
  return text
    .replace(/[\u00a0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000]/g, ' ')
    .replace(/[\u00ad\u200b-\u200d\u2060\ufeff]/g, '')
}

function positionIn(line: Line, index: number): Position {
  return { offset: line.offset + index, line: line.number, column: (line.shift ?? 0) + index + 1 }
}

function movedBy(position: Position, count: number): Position {
  return { offset: position.offset + count, line: position.line, column: position.column + count }
}
