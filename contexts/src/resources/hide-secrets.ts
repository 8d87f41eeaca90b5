import type { Secret } from '@muster/protocol/secret.ts'

const MASK = '••••••'
/** Ends a shortened text, see `shorten`. */
const CUT = '…'
/** A shorter beginning gives nothing away, and ordinary words end with it. */
const MIN_BEGINNING = 4

/** A text for people without these secrets, and without the beginning of one at a place where the text was shortened. */
export function hideSecrets(text: string, secrets: readonly Secret[]): string {
  return secrets.reduce((shown, secret) => {
    const value = secret.reveal()
    const pieces = shown.replaceAll(value, MASK).split(CUT)
    const last = pieces.pop() ?? ''
    return [...pieces.map((piece) => withoutBeginning(piece, value)), last].join(CUT)
  }, text)
}

function withoutBeginning(text: string, value: string): string {
  for (let length = value.length - 1; length >= MIN_BEGINNING; length--) {
    if (text.endsWith(value.slice(0, length))) return `${text.slice(0, -length)}${MASK}`
  }
  return text
}
