import { PIN_ALPHABET } from '@muster/protocol/pairing/pin.ts'
import type { Random } from '@muster/runtime/time/random.ts'

/** Returns uniformly random letters from the PIN alphabet. */
export function randomLetters(count: number, random: Random): string {
  return Array.from({ length: count }, () => PIN_ALPHABET.charAt(random.integer(PIN_ALPHABET.length))).join('')
}
