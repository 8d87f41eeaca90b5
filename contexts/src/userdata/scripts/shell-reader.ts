import { createShellStack, type ShellFrame, type ShellStack } from './shell-stack.ts'

/**
 * Nesting at the start of a line of shell code: `top` an unconditional command · `nested` a conditional command, such
 * as one between `if` and `fi` · `inside` not a command, but the continuation of a string, here-document, parenthesized
 * list or longer command.
 */
export type LineNesting = 'top' | 'nested' | 'inside'

/** Scans shell code line by line, just enough to find where commands start. */
export interface ShellReader {
  /** Nesting at the start of the next line. */
  nesting(): LineNesting
  /** Index of the line that opened the quotes that are still open, if any. */
  quotedSince(): number | undefined
  read(text: string): void
}

interface HereDocument {
  readonly token: string
  readonly isIndented: boolean
}

/** State of the reader between two lines. */
interface Reading {
  readonly stack: ShellStack
  readonly line: number
  readonly startDocument: (document: HereDocument) => void
}

/** Matches `<<WORD` or `<<-WORD`, quoted or not. A leading digit would be an arithmetic shift, and is excluded. */
const HERE = /<<(-?)[ \t]*(?:'([^']+)'|"([^"]+)"|\\?([A-Za-z_][\w.+-]*))/y
const TOKEN = /[^\s;&|()<>'"`$\\]+/y
/** Characters with the same meaning inside double quotes. */
const EXPANSION = /\$\(\(|\$[({]|[`"]/y
const EXPANSION_FRAMES: ReadonlyMap<string, ShellFrame> = new Map([
  ['$((', '(('],
  ['$(', '('],
  ['${', '${'],
  ['`', '`'],
  ['"', '"'],
])

/**
 * Creates a reader.
 *
 * @param isEnded - whether a here-document's terminator occurs below the current line; if not, it is not treated as one
 */
export function createShellReader(isEnded: (token: string, isIndented: boolean) => boolean): ShellReader {
  const stack = createShellStack()
  let documents: HereDocument[] = []
  let endedDocuments = 0
  let line = 0
  let isContinued = false
  const startDocument = (document: HereDocument) => {
    if (isEnded(document.token, document.isIndented)) documents.push(document)
  }
  return {
    nesting() {
      if (documents.length > 0 || isContinued || stack.isInside()) return 'inside'
      return stack.isEmpty() ? 'top' : 'nested'
    },
    quotedSince: stack.insideSince,
    read(text) {
      const document = documents[endedDocuments]
      if (document === undefined) isContinued = readLine(text, { stack, line, startDocument })
      else if ((document.isIndented ? text.replace(/^\t+/, '') : text) === document.token) endedDocuments += 1
      if (endedDocuments > 0 && endedDocuments === documents.length) {
        documents = []
        endedDocuments = 0
      }
      line += 1
    },
  }
}

/** @returns whether the command continues on the next line */
function readLine(text: string, reading: Reading): boolean {
  const { stack } = reading
  let at = 0
  let end = text.length
  while (at < end) {
    const kind = stack.top()
    if (kind === undefined || !QUOTES.has(kind)) {
      if (isComment(text, at)) end = at
      else at = readCommand(text, at, reading)
    } else at = readQuoted(text, at, kind, reading)
  }
  const isContinued = /(?:\\|&&|\|)[ \t]*$/.test(text.slice(Math.max(0, end - 20), end))
  if (!isContinued) stack.startCommand()
  return isContinued
}

const QUOTES: ReadonlySet<ShellFrame> = new Set(["'", "$'", '"', '${', '(('])

function isComment(text: string, at: number): boolean {
  return text[at] === '#' && (at === 0 || /[\s;&|()]/.test(text[at - 1] ?? ''))
}

/** Consumes part of a quoted string or expansion. @returns the next index */
function readQuoted(text: string, at: number, kind: ShellFrame, reading: Reading): number {
  const { stack } = reading
  if (kind === "'") {
    const end = text.indexOf("'", at)
    if (end === -1) return text.length
    stack.close()
    return end + 1
  }
  const ending = kind === '((' ? '))' : kind === "$'" ? "'" : kind === '${' ? '}' : kind
  if (text.startsWith(ending, at)) {
    stack.close()
    return at + ending.length
  }
  if (text[at] === '\\') return at + 2
  return kind === '"' || kind === '${' ? readExpansion(text, at, reading) : at + 1
}

function readExpansion(text: string, at: number, { stack, line }: Reading): number {
  EXPANSION.lastIndex = at
  const [found = ''] = EXPANSION.exec(text) ?? []
  const kind = EXPANSION_FRAMES.get(found)
  if (kind !== undefined) stack.open(kind, line)
  return at + Math.max(found.length, 1)
}

/** Consumes a word or operator in command context. @returns the next index */
function readCommand(text: string, at: number, reading: Reading): number {
  const { stack, line } = reading
  const char = text[at] ?? ''
  switch (char) {
    case "'":
    case '(':
      stack.open(char, line)
      return at + 1
    case ')':
      stack.closeParenthesis()
      return at + 1
    case ';':
    case '&':
    case '|':
      stack.startCommand()
      return at + 1
    case '\\':
      stack.token('\\', line)
      return at + 2
    case '`':
      if (stack.top() !== '`') return readExpansion(text, at, reading)
      stack.close()
      return at + 1
    case '"':
      return readExpansion(text, at, reading)
    case '$':
      return readDollar(text, at, reading)
    case '<':
      return readLess(text, at, reading)
    default:
      return readToken(text, at, reading)
  }
}

function readToken(text: string, at: number, { stack, line }: Reading): number {
  TOKEN.lastIndex = at
  const [token] = TOKEN.exec(text) ?? []
  if (token === undefined) return at + 1
  stack.token(token, line)
  return at + token.length
}

function readDollar(text: string, at: number, reading: Reading): number {
  const { stack, line } = reading
  stack.token('$', line)
  const next = text[at + 1]
  if (next === '(' || next === '{') return readExpansion(text, at, reading)
  if (next === "'") stack.open("$'", line)
  // "$#" starts no comment; "$" before double quotes means nothing here.
  return next === '"' ? at + 1 : at + 2
}

function readLess(text: string, at: number, { startDocument }: Reading): number {
  if (text.startsWith('<<<', at)) return at + 3
  HERE.lastIndex = at
  const match = HERE.exec(text)
  if (match === null) return at + 1
  startDocument({ token: match[2] ?? match[3] ?? match[4] ?? '', isIndented: match[1] === '-' })
  return at + match[0].length
}
