import { sha256 } from '@noble/hashes/sha2.js'

/** Returns the SHA-256 of a UTF-8 text as 64 lowercase hex digits. It identifies a context or script. */
export function digestText(text: string): string {
  return sha256(new TextEncoder().encode(text)).toHex()
}
