import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { createProblemList, type ProblemList } from '../diagnostics/problem.ts'
import { maskSecretLine } from '../diagnostics/secret-keys.ts'
import { BOOT_BLOCK_END, headerName, knownSections } from '../known-sections.ts'
import { isBlank, isBlankChar, type Line, plainBlanks, type Span, spanOf, trimBlank } from '../text.ts'
import { withoutSectionIndents } from './indentation.ts'
import type { IniPart, Option, Section } from './ini.ts'

/** Maximum length of a line excerpt in a message. */
const MAX_QUOTED = 40

interface OpenSection {
  readonly name: string
  readonly span: Span
  readonly options: Map<string, Option>
}

/**
 * Parses sections and options in the legacy agent's INI dialect. Section names are case-insensitive. Every dropped line
 * gets a diagnostic, except blank lines and comments.
 */
export function readIni(lines: readonly Line[]): IniPart {
  const sections = new Map<string, OpenSection>()
  const problems = createProblemList()
  let current: OpenSection | undefined
  const plain = lines.map((line) => withPlainBlanks(line, problems))
  for (const line of withoutSectionIndents(plain, problems)) {
    if (isBlank(line.text) || isComment(line.text)) continue
    const name = headerName(line.text)
    if (name?.toLowerCase() === BOOT_BLOCK_END) current = undefined
    else if (name !== undefined) current = openSection(sections, name, line, problems)
    else readOption(line, current, problems)
  }
  const visible = [...sections].filter(([name]) => name !== 'default')
  return { sections: new Map<string, Section>(visible), diagnostics: problems.all() }
}

/** Replaces unusual whitespace in a line with plain spaces. */
function withPlainBlanks(line: Line, problems: ProblemList): Line {
  const text = plainBlanks(line.text)
  if (text === line.text) return line
  if (!isComment(text))
    problems.add('odd-blank', spanOf(line), 'The line contains unusual whitespace, which is treated as plain spaces')
  return { ...line, text }
}

/** Whether a line starts with `#` or `;` (possibly indented), or with `rem` in the first column. */
function isComment(text: string): boolean {
  return /^[ \t]*[#;]/.test(text) || /^rem(?:[ \t\v\f]|$)/i.test(text)
}

function openSection(
  sections: Map<string, OpenSection>,
  written: string,
  line: Line,
  problems: ProblemList,
): OpenSection {
  const name = sectionName(written)
  const span = spanOf(line, 0, written.length + 2)
  const rest = line.text.slice(written.length + 2)
  if (/^[^#;]*[=:]/.test(rest)) {
    const hint = 'Put the option on its own line.'
    problems.add('text-after-header', spanOf(line, written.length + 2), 'Text after a section header is ignored', hint)
  }
  if (trimBlank(written) !== written) {
    const hint = `Write [${trimBlank(written)}].`
    const isMeant = name !== written.toLowerCase()
    const message = isMeant
      ? 'The spaces inside the brackets are ignored'
      : 'The spaces inside the brackets are part of the name'
    problems.add('section-name-spaces', span, message, hint)
  }
  if (name === 'default') {
    const hint = 'Move the options to the section of the plugin that reads them.'
    problems.add('default-section', span, 'Plugins do not read options in the DEFAULT section', hint)
  }
  const known = sections.get(name)
  if (known !== undefined) return known
  const opened = { name, span, options: new Map<string, Option>() }
  sections.set(name, opened)
  return opened
}

/** Lowercases a section name, and trims it if that gives a known section. */
function sectionName(written: string): string {
  const name = written.toLowerCase()
  const inner = trimBlank(name)
  return knownSections().has(inner) ? inner : name
}

function readOption(line: Line, section: OpenSection | undefined, problems: ProblemList): void {
  const { text } = line
  const quoted = (): string => `"${printable(shorten(maskSecretLine(text), MAX_QUOTED))}"`
  const first = text.charCodeAt(0)
  if (isBlankChar(first)) {
    const hint = 'Start the line in the first column. Continuation lines are not supported.'
    problems.add('line-indented', spanOf(line), 'An indented line is ignored', hint)
    return
  }
  const separator = text.search(/[:=]/)
  if (separator < 1) {
    const hint = 'Write KEY=VALUE, [SECTION], or a comment that starts with #.'
    problems.add('line-ignored', spanOf(line), () => `${quoted()} is neither a section nor an option`, hint)
    return
  }
  if (section === undefined) {
    const hint = 'Move it below the header of its section.'
    problems.add('line-ignored', spanOf(line), () => `${quoted()} is not inside a section`, hint)
    return
  }
  addOption(section, optionOf(line, separator), problems)
}

function addOption(section: OpenSection, option: Option, problems: ProblemList): void {
  if (section.options.has(option.key)) {
    const message = `"${option.key}" is set more than once; the last value is used`
    problems.add('option-repeated', option.keySpan, message, 'Remove one of them.')
  }
  section.options.set(option.key, option)
}

function optionOf(line: Line, separator: number): Option {
  const { text } = line
  const key = trimBlank(text.slice(0, separator))
  let start = separator + 1
  while (start < text.length && isBlankChar(text.charCodeAt(start))) start += 1
  const raw = withoutComment(text.slice(start))
  const written = trimBlank(raw)
  const from = written === '' ? separator + 1 : start
  return {
    key: key.toLowerCase(),
    value: written === '""' ? '' : written,
    keySpan: spanOf(line, 0, key.length),
    valueSpan: spanOf(line, from, from + written.length),
  }
}

/**
 * Cuts at the first `;` if whitespace precedes it. If the value starts with `;`, the "preceding" character is the last
 * one: the legacy parser indexed that way, and existing contexts rely on it.
 */
function withoutComment(value: string): string {
  const marker = value.indexOf(';')
  if (marker === -1) return value
  const before = value.charCodeAt(marker === 0 ? value.length - 1 : marker - 1)
  return isBlankChar(before) ? value.slice(0, marker) : value
}
