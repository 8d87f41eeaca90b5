import { printable } from '@muster/protocol/encoding/printable.ts'

/** A text as one word of a POSIX shell, whatever is in it; a text without NUL characters comes back as it is. */
export function quoteShell(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`
}

/** The same for people to read and copy: plain names stay as they are, and nothing steers the terminal. */
export function shellWord(text: string): string {
  return /^[\w./@:-]+$/.test(text) ? text : quoteShell(printable(text))
}
