import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'

/** Crockford's base 32 in lower case: no i, l, o, u. */
const ALPHABET = '0123456789abcdefghjkmnpqrstvwxyz'

/** 80 bits at 5 bits per digit. */
const RANDOM_DIGITS = 16
/** Number of ids whose randomness is fetched at once, to reduce calls to the system's generator. */
const DRAWN_IDS = 64

/** The prefixes of the coordinator's ids. */
export type IdPrefix =
  | 'acc'
  | 'idn'
  | 'ses'
  | 'tok'
  | 'ctx'
  | 'grp'
  | 'inv'
  | 'pair'
  | 'clm'
  | 'mch'
  | 'clu'
  | 'cld'
  | 'ord'
  | 'ntf'
  | 'msg'
  | 'req'

/** Returns a new id with a prefix, such as `ctx_01j…`. */
export type CreateId = (prefix: IdPrefix) => string

/**
 * Creates the id generator: 48 bits of time, then 80 random bits. Ids from one process sort in creation order: within a
 * millisecond, or if the clock goes back, the previous id is incremented.
 *
 * @see https://github.com/ulid/spec
 */
export function createIds(deps: { readonly clock: Clock; readonly random: Random }): CreateId {
  let lastMs = -1
  let digits: number[] = []
  let drawn: Uint8Array = new Uint8Array()
  return (prefix) => {
    const now = deps.clock.now()
    if (now > lastMs) {
      lastMs = now
      if (drawn.length === 0) drawn = deps.random.bytes(DRAWN_IDS * RANDOM_DIGITS)
      digits = Array.from(drawn.subarray(0, RANDOM_DIGITS), (byte) => byte & 31)
      drawn = drawn.subarray(RANDOM_DIGITS)
    } else digits = countUp(digits)
    return `${prefix}_${encodeTime(lastMs)}${digits.map((digit) => ALPHABET.charAt(digit)).join('')}`
  }
}

/** Increments base-32 digits, most significant first. It wraps around only after 2^80 ids in one millisecond. */
function countUp(digits: readonly number[]): number[] {
  const next = [...digits]
  for (let index = next.length - 1; index >= 0; index -= 1) {
    next[index] = ((next[index] ?? 0) + 1) % 32
    if (next[index] !== 0) break
  }
  return next
}

/** Ten characters, most significant first. */
function encodeTime(ms: number): string {
  let left = ms
  let text = ''
  for (let position = 0; position < 10; position += 1) {
    text = ALPHABET.charAt(left % 32) + text
    left = Math.floor(left / 32)
  }
  return text
}
