import { PairingError } from '../errors/coded-error.ts'
import type { RandomBytes } from '../ports.ts'
import { Secret } from '../secret.ts'

/** The letters of a PIN: no vowels, so it never spells a word, and no look-alike characters (RFC 8628, 6.1). */
export const PIN_ALPHABET = 'BCDFGHJKLMNPQRSTVWXZ'

/** Length of each half: the locator, and the secret (17.3 bits). */
export const PIN_HALF_LENGTH = 4

const PIN_LENGTH = 2 * PIN_HALF_LENGTH
/** Maximum input length. Anything longer is an accidental paste rather than a PIN. */
const MAX_INPUT_CHARS = 200
/** Random bytes at or above this value are discarded to avoid modulo bias. */
const UNBIASED_BELOW = 256 - (256 % PIN_ALPHABET.length)

/** The two halves of a PIN. The locator may be sent; the secret never is. */
export interface Pin {
  readonly locator: string
  readonly secret: Secret
}

/**
 * Parses a typed PIN, ignoring case, dashes and spaces. All characters outside the alphabet are dropped, because a dash
 * can arrive as any of a dozen characters.
 *
 * @throws {PairingError} pin-format - the input does not have exactly 8 letters of the alphabet
 */
export function parsePin(input: string): Pin {
  const letters = input.length > MAX_INPUT_CHARS ? '' : pinLetters(input)
  if (letters.length !== PIN_LENGTH) {
    throw new PairingError('pin-format', `A PIN has ${PIN_LENGTH} letters; this has ${describeCount(input, letters)}`, {
      hint: "Enter the letters as shown on the machine's console, for example WDJB-MJHT.",
    })
  }
  return { locator: letters.slice(0, PIN_HALF_LENGTH), secret: new Secret(letters.slice(PIN_HALF_LENGTH)) }
}

/** Extracts the PIN letters from `input` in uppercase, as `parsePin` does. For input fields that show progress. */
export function pinLetters(input: string): string {
  return [...input.toUpperCase()].filter((char) => PIN_ALPHABET.includes(char)).join('')
}

/** Formats a PIN as `XXXX-XXXX`. This reveals the secret, so only the machine's own console calls it. */
export function formatPin(pin: Pin): string {
  return `${pin.locator}-${pin.secret.reveal()}`
}

/** Generates the secret half with a uniform distribution. */
export function generateSecret(random: RandomBytes): Secret {
  let letters = ''
  while (letters.length < PIN_HALF_LENGTH) {
    for (const byte of random.bytes(PIN_LENGTH)) {
      if (byte < UNBIASED_BELOW && letters.length < PIN_HALF_LENGTH) {
        letters += PIN_ALPHABET.charAt(byte % PIN_ALPHABET.length)
      }
    }
  }
  return new Secret(letters)
}

function describeCount(input: string, letters: string): string {
  if (input.length > MAX_INPUT_CHARS) return `${input.length} characters`
  const dropped = /\p{L}|\p{N}/u.test(input.replace(new RegExp(`[${PIN_ALPHABET}]`, 'gi'), ''))
  return dropped ? `${letters.length} valid letters` : String(letters.length)
}
