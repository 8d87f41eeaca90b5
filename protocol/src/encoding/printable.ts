/**
 * Makes untrusted text safe to display by replacing control characters, line separators and bidirectional controls with
 * U+FFFD. This prevents terminal injection and look-alike text.
 */
export function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, '\ufffd')
}

/** Truncates a text to `maxLength` UTF-16 code units, ending with an ellipsis. */
export function shorten(text: string, maxLength: number): string {
  return text.length <= maxLength ? text : `${text.slice(0, Math.max(0, maxLength - 1))}…`
}
