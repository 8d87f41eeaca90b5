import { ed25519 } from '@noble/curves/ed25519.js'
import { base64url } from 'jose'
import { ReleaseError } from './release-error.ts'

/** Public Ed25519 key: 32 bytes in base64url without padding. */
export type ReleaseKey = string

/** Maximum number of pinned keys: enough for several publishers during a key rotation. */
const MAX_KEYS = 8
/** Maximum length of a key list, which has only a few lines. */
const MAX_CHARS = 16 * 1024
const KEY_BYTES = 32
const HINT =
  'Use one key per line, as printed by "npm run release -- keygen": 43 characters of base64url. Comments start with #.'

/**
 * Parses a list of pinned keys: one per line, with `#` comments.
 *
 * @param where - the list's name in error messages
 * @throws {ReleaseError} bad-keys
 */
export function decodeReleaseKeys(text: string, where: string): readonly ReleaseKey[] {
  if (text.length > MAX_CHARS) throw badKeys(`${where} has ${text.length} characters, but the limit is ${MAX_CHARS}`)
  const keys = new Set<ReleaseKey>()
  for (const [index, line] of text.split('\n').entries()) {
    const key = line.replace(/#.*/, '').trim()
    if (key === '') continue
    if (!isReleaseKey(key)) throw badKeys(`${where}:${index + 1}: not a valid Ed25519 public key`)
    keys.add(key)
  }
  if (keys.size === 0) throw badKeys(`${where} contains no keys`)
  if (keys.size > MAX_KEYS) throw badKeys(`${where} contains ${keys.size} keys, but the limit is ${MAX_KEYS}`)
  return [...keys]
}

/** Whether a text is the canonical encoding of a usable Ed25519 public key. */
export function isReleaseKey(text: string): boolean {
  try {
    const bytes = base64url.decode(text)
    if (bytes.length !== KEY_BYTES || base64url.encode(bytes) !== text) return false
    // Anyone can forge signatures for a point of small order.
    return !ed25519.Point.fromBytes(bytes).isSmallOrder()
  } catch {
    // Invalid characters, or not a point on the curve.
    return false
  }
}

function badKeys(message: string): ReleaseError {
  return new ReleaseError('bad-keys', message, { hint: HINT })
}
