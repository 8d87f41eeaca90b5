import type { Secret } from '@muster/protocol/secret.ts'

const MASK = '••••••'
/** The ellipsis that `shorten` appends. */
const CUT = '…'
/** Minimum length of a secret's prefix that is masked. Shorter ones reveal nothing and match ordinary words. */
const MIN_BEGINNING = 4

/** Masks secrets in a text, including the prefix of a secret that was truncated. */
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
