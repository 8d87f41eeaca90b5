/**
 * A shell construct that can be open: quotes, `(` for anything in parentheses, `((` for arithmetic, `${` for an
 * expansion, `{` for a command group, or the keyword of a compound command.
 */
export type ShellFrame = "'" | "$'" | '"' | '`' | '(' | '((' | '${' | 'case' | 'if' | 'do' | '{'

/** The frames that are open, and whether a command may begin now. */
export interface ShellStack {
  top(): ShellFrame | undefined
  open(kind: ShellFrame, line: number): void
  /** Ends the quotes or the expansion on top. */
  close(): void
  closeParenthesis(): void
  /** Handles a word, treating it as a keyword if it is in command position. */
  token(text: string, line: number): void
  /** Handles a command separator, such as `;`, `|` or a line end. */
  startCommand(): void
  /** Whether the position is inside something other than a command list. `case` counts, because of its patterns. */
  isInside(): boolean
  isEmpty(): boolean
  /** Line on which the outermost frame that is not a compound command was opened. */
  insideSince(): number | undefined
}

/** Maximum nesting depth. Beyond it, the stack resets to the top level. */
const MAX_DEPTH = 200
const COMPOUND: ReadonlySet<ShellFrame> = new Set(['if', 'do', '{', 'case'])
const OPENERS: ReadonlyMap<string, ShellFrame> = new Map([
  ['if', 'if'],
  ['do', 'do'],
  ['{', '{'],
  ['case', 'case'],
])
const CLOSERS: ReadonlyMap<string, ShellFrame> = new Map([
  ['fi', 'if'],
  ['done', 'do'],
  ['}', '{'],
  ['esac', 'case'],
])
/** Keywords that are followed by a command. */
const LEADERS: ReadonlySet<string> = new Set(['then', 'else', 'elif', 'while', 'until', '!', 'time', 'if', 'do', '{'])

/** An empty stack, at the beginning of a command. */
export function createShellStack(): ShellStack {
  const frames: { readonly kind: ShellFrame; readonly line: number }[] = []
  let isCommand = true
  /** The next word is the name of a function, and a command follows it. */
  let isName = false
  const push = (kind: ShellFrame, line: number) => {
    if (frames.length >= MAX_DEPTH) frames.length = 0
    frames.push({ kind, line })
  }
  /** Closes the innermost frame of a kind and the frames above it, if all of those satisfy `isBetween`. */
  const closeTo = (kind: ShellFrame, isBetween: (frame: ShellFrame) => boolean) => {
    const from = frames.findLastIndex((frame) => frame.kind === kind || !isBetween(frame.kind))
    if (frames[from]?.kind === kind) frames.length = from
  }
  return {
    top: () => frames.at(-1)?.kind,
    open(kind, line) {
      push(kind, line)
      isCommand = true
    },
    close() {
      frames.pop()
      isCommand = false
    },
    closeParenthesis() {
      // In a "case" it ends a pattern.
      closeTo('(', (kind) => COMPOUND.has(kind) && kind !== 'case')
      isCommand = true
    },
    token(text, line) {
      const isKeyword = isCommand && !isName
      isCommand = isName || (isCommand && LEADERS.has(text))
      isName = isKeyword && text === 'function'
      const opened = isKeyword ? OPENERS.get(text) : undefined
      const closed = isKeyword ? CLOSERS.get(text) : undefined
      if (opened !== undefined) push(opened, line)
      if (closed !== undefined) closeTo(closed, (kind) => COMPOUND.has(kind))
    },
    startCommand() {
      isCommand = true
    },
    isInside: () => frames.some(({ kind }) => kind === 'case' || !COMPOUND.has(kind)),
    isEmpty: () => frames.length === 0,
    insideSince: () => frames.find(({ kind }) => !COMPOUND.has(kind))?.line,
  }
}
