import { Secret } from '@muster/protocol/secret.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import { base64url } from 'jose'
import type { PeerId, Role, Slot } from './membership.ts'
import type { RefusalCause } from './refusals.ts'
import { slotKey } from './roster.ts'

const TOKEN_BYTES = 32
/** Length of a token: 256 bits in base64url. */
export const TOKEN_CHARS = 43
/** Machines can take 20 minutes and more to boot. */
export const TOKEN_LIFE_MS = 60 * 60_000
/** Time after the use of a token in which its user can ask again, as the answer may have been lost. */
const REPEAT_ANSWER_MS = 15 * 60_000

/** A token that fills one slot once. The issuer only stores its hash. */
export interface IssuedToken {
  /** SHA-256 of the token in hex. */
  readonly hash: string
  readonly cluster: string
  readonly role: Role
  readonly slot: Slot
  /** Epoch milliseconds. */
  readonly expiresAt: number
}

/** One line of the issuer's journal; lines are only appended. */
export type TokenEntry =
  | { readonly type: 'issued'; readonly token: IssuedToken }
  | { readonly type: 'voided'; readonly hash: string }
  | { readonly type: 'used'; readonly hash: string; readonly peer: PeerId; readonly usedAt: number }

/** A token and its use. */
export interface TokenState extends IssuedToken {
  readonly use: { readonly peer: PeerId; readonly usedAt: number } | undefined
}

/** State of all tokens, computed from the journal. Immutable; `nextLedger` returns a new one. */
export interface TokenLedger {
  readonly tokens: ReadonlyMap<string, TokenState>
  /** Hash of the token with which the current holder of each slot joined, by `slotKey`. */
  readonly holders: ReadonlyMap<string, string>
}

/** A token that a peer shows to join a cluster. */
export interface ShownToken {
  readonly token: string
  readonly cluster: string
  readonly peer: PeerId
}

/** Decision on a shown token. */
export type TokenDecision =
  | { readonly decision: 'first-use'; readonly token: TokenState; readonly entry: TokenEntry }
  | { readonly decision: 'repeat'; readonly token: TokenState }
  | { readonly decision: 'refuse'; readonly cause: RefusalCause }

/** Generates a token of 256 random bits. */
export function drawToken(random: Pick<Random, 'bytes'>): Secret {
  return new Secret(base64url.encode(random.bytes(TOKEN_BYTES)))
}

/** Returns the hash under which a token is stored. */
export function hashToken(token: string): string {
  return bytesToHex(sha256(utf8ToBytes(token)))
}

/** Returns the ledger after one more line. A second use of a token changes nothing: the first one counts. */
export function nextLedger(ledger: TokenLedger, entry: TokenEntry): TokenLedger {
  const next = { tokens: new Map(ledger.tokens), holders: new Map(ledger.holders) }
  addEntry(next, entry)
  return next
}

/** Computes the ledger of a whole journal. */
export function ledgerOf(entries: readonly TokenEntry[]): TokenLedger {
  const ledger: DraftLedger = { tokens: new Map(), holders: new Map() }
  for (const entry of entries) addEntry(ledger, entry)
  return ledger
}

interface DraftLedger {
  readonly tokens: Map<string, TokenState>
  readonly holders: Map<string, string>
}

function addEntry({ tokens, holders }: DraftLedger, entry: TokenEntry): void {
  switch (entry.type) {
    case 'issued':
      if (!tokens.has(entry.token.hash)) tokens.set(entry.token.hash, { ...entry.token, use: undefined })
      break
    case 'voided':
      if (tokens.get(entry.hash)?.use === undefined) tokens.delete(entry.hash)
      break
    case 'used': {
      const token = tokens.get(entry.hash)
      if (token === undefined || token.use !== undefined) break
      tokens.set(entry.hash, { ...token, use: { peer: entry.peer, usedAt: entry.usedAt } })
      const held = tokens.get(holders.get(slotKey(token.slot)) ?? '')
      if (held === undefined || held.slot.generation < token.slot.generation) {
        holders.set(slotKey(token.slot), entry.hash)
      }
    }
  }
}

/** Returns the reason why no token for this slot can be issued, or undefined. */
export function causeAgainstIssue(ledger: TokenLedger, slot: Slot): RefusalCause | undefined {
  const holder = holderOf(ledger, slot)
  if (holder === undefined || holder.slot.generation < slot.generation) return undefined
  return holder.slot.generation === slot.generation ? 'duplicate-slot' : 'slot-superseded'
}

/** Returns the unused tokens of a slot; they become void when a new one is issued. */
export function openTokensOf(ledger: TokenLedger, slot: Slot): readonly TokenState[] {
  const place = slotKey(slot)
  return [...ledger.tokens.values()].filter((token) => token.use === undefined && slotKey(token.slot) === place)
}

/**
 * Decides on a shown token. The first use binds it to the peer's key. The same peer may show it again, as its answer
 * may have been lost.
 */
export function decideToken(ledger: TokenLedger, shown: ShownToken, now: number): TokenDecision {
  const hash = hashToken(shown.token)
  const token = ledger.tokens.get(hash)
  if (token === undefined) return { decision: 'refuse', cause: 'token-unknown' }
  if (token.cluster !== shown.cluster) return { decision: 'refuse', cause: 'token-other-cluster' }
  if (token.use !== undefined) return decideRepeat(ledger, token, token.use, shown.peer, now)
  if (token.expiresAt <= now) return { decision: 'refuse', cause: 'token-expired' }
  const cause = causeAgainstIssue(ledger, token.slot)
  if (cause !== undefined) return { decision: 'refuse', cause }
  return { decision: 'first-use', token, entry: { type: 'used', hash, peer: shown.peer, usedAt: now } }
}

function decideRepeat(
  ledger: TokenLedger,
  token: TokenState,
  use: { readonly peer: PeerId; readonly usedAt: number },
  peer: PeerId,
  now: number,
): TokenDecision {
  if (use.peer !== peer || use.usedAt + REPEAT_ANSWER_MS <= now) return { decision: 'refuse', cause: 'token-used' }
  const isHolder = ledger.holders.get(slotKey(token.slot)) === token.hash
  return isHolder ? { decision: 'repeat', token } : { decision: 'refuse', cause: 'slot-superseded' }
}

/** Returns the token of a slot's current holder, of any generation. */
export function holderOf(ledger: TokenLedger, slot: Slot): TokenState | undefined {
  return ledger.tokens.get(ledger.holders.get(slotKey(slot)) ?? '')
}

/** Returns the lines that still matter, to compact the journal: those of valid unused tokens and of holders. */
export function compactEntries(ledger: TokenLedger, now: number): readonly TokenEntry[] {
  const holders = new Set(ledger.holders.values())
  return [...ledger.tokens.values()].flatMap(({ use, ...token }): TokenEntry[] => {
    const isOpen = use === undefined && token.expiresAt > now
    if (!isOpen && !holders.has(token.hash)) return []
    const issued: TokenEntry = { type: 'issued', token }
    return use === undefined ? [issued] : [issued, { type: 'used', hash: token.hash, ...use }]
  })
}
