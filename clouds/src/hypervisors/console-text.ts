const ESCAPE = '\u001b'
const SEQUENCE = new RegExp(
  `${ESCAPE}(\\[[0-9;?]*[ -/]*[@-~]|\\][^\u0007${ESCAPE}]*(\u0007|${ESCAPE}\\\\)|[()][A-Z0-9]|[=>78cM])`,
  'g',
)
/** Maximum length of an escape sequence. Longer text after an escape character is treated as plain output. */
const MAX_SEQUENCE_LENGTH = 200

/** Returns a stream filter that strips escape sequences and carriage returns from chunks of console output. */
export function createConsoleFilter(): (piece: string) => string {
  let pending = ''
  return (piece) => {
    const text = (pending + piece).replaceAll(SEQUENCE, '').replaceAll('\r', '')
    const start = text.lastIndexOf(ESCAPE)
    // Buffer an incomplete sequence until the next chunk.
    const isCut = start !== -1 && text.length - start < MAX_SEQUENCE_LENGTH
    pending = isCut ? text.slice(start) : ''
    return isCut ? text.slice(0, start) : text
  }
}

const PIN = /\bPIN +([BCDFGHJKLMNPQRSTVWXZ]{4}-[BCDFGHJKLMNPQRSTVWXZ]{4})\b/g

/** Returns the last PIN in a console log. A new PIN invalidates all earlier ones. */
export function lastPin(log: string): string | undefined {
  return [...log.matchAll(PIN)].at(-1)?.[1]
}
