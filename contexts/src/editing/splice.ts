/** A range of a text and its replacement. */
export interface Splice {
  readonly from: number
  readonly to: number
  readonly text: string
}

/** Replaces a range of a text. */
export function splice(text: string, { from, to, text: inserted }: Splice): string {
  return text.slice(0, from) + inserted + text.slice(to)
}

/** Returns the start of the line that contains an offset. */
export function startOfLine(text: string, offset: number): number {
  return offset === 0 ? 0 : text.lastIndexOf('\n', offset - 1) + 1
}

/** Start of the line after an offset, or the end of the text. */
export function endOfLine(text: string, offset: number): number {
  const end = text.indexOf('\n', offset)
  return end === -1 ? text.length : end + 1
}

/** Returns the line ending that a text uses. */
export function lineEndOf(text: string): '\n' | '\r\n' {
  const first = text.indexOf('\n')
  return first > 0 && text[first - 1] === '\r' ? '\r\n' : '\n'
}

/** Returns a splice that inserts whole lines, adding a line ending first if the preceding line has none. */
export function inOwnLine(text: string, at: number, lines: string): Splice {
  const isOpen = at > 0 && text[at - 1] !== '\n'
  return { from: at, to: at, text: `${isOpen ? lineEndOf(text) : ''}${lines}` }
}
