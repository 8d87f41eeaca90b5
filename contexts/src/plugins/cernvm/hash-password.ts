import type { Secret } from '@muster/protocol/secret.ts'
import { sha512 } from '@noble/hashes/sha2.js'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'

const LETTERS = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz'
const ROUNDS = 5000
const SALT_LENGTH = 16

/**
 * Hashes a password for `users` with SHA-512 crypt (`$6$`), which every Linux supports. Browsers have no built-in
 * implementation.
 *
 * @param random - 16 bytes
 * @see https://www.akkadia.org/drepper/SHA-crypt.txt
 */
export function hashPassword(password: Secret, random: Uint8Array): string {
  const salt = Array.from(random.subarray(0, SALT_LENGTH), (byte) => LETTERS[byte % LETTERS.length]).join('')
  const key = utf8ToBytes(password.reveal())
  const seed = utf8ToBytes(salt)
  const other = sha512(concatBytes(key, seed, key))
  let sum = sha512(concatBytes(key, seed, repeated(other, key.length), ...bitsOf(key.length, other, key)))
  const keys = repeated(sha512(repeated(key, key.length * key.length)), key.length)
  const seeds = repeated(sha512(repeated(seed, seed.length * (16 + (sum[0] ?? 0)))), seed.length)
  for (let round = 0; round < ROUNDS; round += 1) {
    const isOdd = round % 2 === 1
    const parts = [isOdd ? keys : sum]
    if (round % 3 !== 0) parts.push(seeds)
    if (round % 7 !== 0) parts.push(keys)
    parts.push(isOdd ? sum : keys)
    sum = sha512(concatBytes(...parts))
  }
  return `$6$${salt}$${encode(sum)}`
}

/** Repeats the bytes up to the given length. */
function repeated(bytes: Uint8Array, length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, index) => bytes[index % bytes.length] ?? 0)
}

/** Picks `one` or `zero` for each bit of a number, least significant first. */
function bitsOf(number: number, one: Uint8Array, zero: Uint8Array): readonly Uint8Array[] {
  const parts: Uint8Array[] = []
  for (let rest = number; rest > 0; rest >>= 1) parts.push((rest & 1) === 1 ? one : zero)
  return parts
}

/** Encodes three bytes as four characters, in the byte order that the algorithm specifies. */
function encode(sum: Uint8Array): string {
  let text = ''
  for (let index = 0, positions = [0, 21, 42]; index < 21; index += 1) {
    const [high = 0, middle = 0, low = 0] = positions.map((position) => sum[position] ?? 0)
    text += lettersOf((high << 16) | (middle << 8) | low, 4)
    positions = positions.map((position) => (position + 22) % 63)
  }
  return text + lettersOf(sum[63] ?? 0, 2)
}

function lettersOf(bits: number, count: number): string {
  return Array.from({ length: count }, (_, index) => LETTERS[(bits >> (6 * index)) & 63]).join('')
}
