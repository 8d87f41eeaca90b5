import { hash } from 'node:crypto'
import type { Random } from '@muster/runtime/time/random.ts'

/**
 * The prefix of a token.
 *
 * - `mst`: API token
 * - `msm`: machine
 * - `msa`: VM agent during pairing
 * - `msc`: cloud agent
 * - `mse`: cloud agent enrollment
 * - `msi`: group invitation
 * - `mss`: browser session
 * - `msb`: returning browser
 * - `msd`: device code
 */
export type TokenKind = 'mst' | 'msm' | 'msa' | 'msc' | 'mse' | 'msi' | 'mss' | 'msb' | 'msd'

/** A new bearer secret: kind, underscore, 256 random bits in base64url. */
export function issueToken(kind: TokenKind, random: Random): string {
  return `${kind}_${Buffer.from(random.bytes(32)).toString('base64url')}`
}

/** Returns a token's stored form: SHA-256 in hex. A 256-bit random token needs no salt. */
export function hashToken(token: string): string {
  return hash('sha256', token)
}

/** Returns a token's kind; undefined if it is malformed. */
export function tokenKind(token: string): TokenKind | undefined {
  const match = /^(mst|msm|msa|msc|mse|msi|mss|msb|msd)_[A-Za-z0-9_-]{43}$/.exec(token)
  return match?.[1] as TokenKind | undefined
}
