import { PIN_ALPHABET, PIN_HALF_LENGTH, pinLetters } from '@muster/protocol/pairing/pin.ts'

/** Number of letters in a PIN. */
const PIN_LETTERS = 2 * PIN_HALF_LENGTH

/**
 * Normalizes typed or pasted input to at most 8 uppercase PIN letters with a dash in the middle. Case, spaces, dashes
 * and quotes in the input do not matter.
 */
export function formatPinInput(typed: string): string {
  const letters = pinLetters(typed.slice(0, 200)).slice(0, PIN_LETTERS)
  if (letters.length <= PIN_HALF_LENGTH) return letters
  return `${letters.slice(0, PIN_HALF_LENGTH)}-${letters.slice(PIN_HALF_LENGTH)}`
}

/** Returns the distinct letters and digits in the input that cannot occur in a PIN. */
export function invalidLetters(typed: string): readonly string[] {
  const letters = [...typed.slice(0, 200).toUpperCase()]
  return [...new Set(letters.filter((letter) => /[A-Z0-9]/.test(letter) && !PIN_ALPHABET.includes(letter)))]
}

/** Whether the input is a complete PIN. */
export function isCompletePin(shown: string): boolean {
  return pinLetters(shown).length === PIN_LETTERS
}

/**
 * Extracts the PIN from a link, or returns an empty string. It accepts `/pair#BCDF-GHJK` and `#code=…`, which browsers
 * never send to the server, as well as `?code=…`.
 */
export function pinFromUrl(search: string, hash: string): string {
  const fragment = hash.replace(/^#/, '')
  const code = new URLSearchParams(fragment).get('code') ?? new URLSearchParams(search).get('code')
  return formatPinInput(code ?? (fragment.includes('=') ? '' : fragment))
}

/** Props for an eight-letter code input: large, with autocorrect disabled. */
export const PIN_FIELD_PROPS = {
  className: 'pin-field',
  placeholder: 'XXXX-XXXX',
  autoComplete: 'one-time-code',
  autoCapitalize: 'characters',
  autoCorrect: 'off',
  spellCheck: false,
  inputMode: 'text',
  size: 'lg',
} as const
