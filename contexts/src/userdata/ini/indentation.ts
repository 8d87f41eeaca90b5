import type { ProblemList } from '../diagnostics/problem.ts'
import { headerName, knownHeader } from '../known-sections.ts'
import { isBlank, isBlankChar, type Line, spanOf } from '../text.ts'

/**
 * Removes the indentation common to all lines, which a text has when it was copied from inside another. A script's
 * first line may already be unindented.
 */
export function withoutIndentation(lines: readonly Line[], problems: ProblemList): readonly Line[] {
  const written = lines.filter(({ text }) => indentOf(text) < text.length)
  const [first] = written
  if (first === undefined) return lines
  const start = first.text.startsWith('#!') ? 1 : 0
  const others = written.slice(start)
  const count = others.reduce((least, { text }) => Math.min(least, indentOf(text)), others.length === 0 ? 0 : Infinity)
  const isMeant = start === 0 || others.some(({ text }) => knownHeader(text.slice(count)) !== undefined)
  if (count === 0 || !isMeant) return lines
  const message = `All lines are indented; ${count === 1 ? 'the first space of each is' : `the first ${count} spaces of each are`} removed`
  problems.add('text-indented', spanOf(others[0] ?? first), message, 'Other programs do not remove the indentation.')
  return lines.map((line) =>
    line === first && start === 1 ? line : withoutStart(line, Math.min(count, indentOf(line.text))),
  )
}

/**
 * Removes the indentation of a whole section: of its header, or of all lines below it. A single indented line is left
 * unchanged.
 */
export function withoutSectionIndents(lines: readonly Line[], problems: ProblemList): readonly Line[] {
  if (!lines.some(({ text }) => indentOf(text) > 0)) return lines
  let isReported = false
  return groupsOf(lines).flatMap(({ header, body }) => {
    const content = body.filter(({ text }) => !isBlank(text) && !/^\s*[#;]/.test(text))
    const isIndented = content.some(({ text }) => /[:=]/.test(text)) && content.every(({ text }) => indentOf(text) > 0)
    const blanks = header === undefined ? 0 : indentOf(header.text)
    const isSection =
      header !== undefined && (blanks === 0 || isIndented || knownHeader(header.text.slice(blanks)) !== undefined)
    if (!isSection || (blanks === 0 && !isIndented)) return header === undefined ? body : [header, ...body]
    if (!isReported) {
      const hint = 'Start its lines in the first column. Other programs do not accept indented sections.'
      problems.add('section-indented', spanOf(header), 'The section is indented; the indentation is ignored', hint)
    }
    isReported = true
    const lines = isIndented ? body.map((line) => withoutStart(line, indentOf(line.text))) : body
    return [withoutStart(header, blanks), ...lines]
  })
}

interface Group {
  readonly header: Line | undefined
  readonly body: Line[]
}

/** Groups the lines by header, whether or not it is indented. */
function groupsOf(lines: readonly Line[]): readonly Group[] {
  const groups: Group[] = [{ header: undefined, body: [] }]
  for (const line of lines) {
    if (headerName(line.text.slice(indentOf(line.text))) !== undefined) groups.push({ header: line, body: [] })
    else groups.at(-1)?.body.push(line)
  }
  return groups
}

function indentOf(text: string): number {
  let count = 0
  while (count < text.length && (isBlankChar(text.charCodeAt(count)) || text[count] === '\u00a0')) count += 1
  return count
}

function withoutStart(line: Line, count: number): Line {
  if (count === 0) return line
  return { ...line, text: line.text.slice(count), offset: line.offset + count, shift: (line.shift ?? 0) + count }
}
