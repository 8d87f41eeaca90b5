import { Secret } from '@muster/protocol/secret.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { sha256 } from '@noble/hashes/sha2.js'
import { utf8ToBytes } from '@noble/hashes/utils.js'
import { base64url } from 'jose'
import type { PeerId, Role, Slot } from './membership.ts'
import type { RefusalCause } from './refusals.ts'
import { slotKey } from './roster.ts'

const TOKEN_BYTES = 32
/** Length of a token: 256 bits in base64url. */
export const TOKEN_CHARS = 43
/** Lifetime of a join token. Machines can take more than 20 minutes to boot. */
export const TOKEN_TTL_MS = 60 * 60_000
/** Time after a token's first use in which the same peer may retry, in case the response was lost. */
const RETRY_WINDOW_MS = 15 * 60_000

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

/** State of all tokens, computed from the journal. Immutable; `nextTokenTable` returns a new one. */
export interface TokenTable {
  readonly tokens: ReadonlyMap<string, TokenState>
  /** Hash of the token with which the current holder of each slot joined, by `slotKey`. */
  readonly holders: ReadonlyMap<string, string>
}

/** A token that a peer presents to join a cluster. */
export interface PresentedToken {
  readonly token: string
  readonly cluster: string
  readonly peer: PeerId
}

/** Decision on a presented token. */
export type TokenDecision =
  | { readonly decision: 'first-use'; readonly token: TokenState; readonly entry: TokenEntry }
  | { readonly decision: 'repeat'; readonly token: TokenState }
  | { readonly decision: 'refuse'; readonly cause: RefusalCause }

/** Generates a token of 256 random bits. */
export function generateToken(random: Pick<Random, 'bytes'>): Secret {
  return new Secret(base64url.encode(random.bytes(TOKEN_BYTES)))
}

/** Returns the hash under which a token is stored. */
export function hashToken(token: string): string {
  return sha256(utf8ToBytes(token)).toHex()
}

/** Applies one journal entry to the table. Only the first use of a token counts. */
export function nextTokenTable(table: TokenTable, entry: TokenEntry): TokenTable {
  const next = { tokens: new Map(table.tokens), holders: new Map(table.holders) }
  addEntry(next, entry)
  return next
}

/** Builds the token table from a whole journal. */
export function tokenTableOf(entries: readonly TokenEntry[]): TokenTable {
  const table: MutableTokenTable = { tokens: new Map(), holders: new Map() }
  for (const entry of entries) addEntry(table, entry)
  return table
}

interface MutableTokenTable {
  readonly tokens: Map<string, TokenState>
  readonly holders: Map<string, string>
}

function addEntry({ tokens, holders }: MutableTokenTable, entry: TokenEntry): void {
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
      const holder = tokens.get(holders.get(slotKey(token.slot)) ?? '')
      if (holder === undefined || holder.slot.generation < token.slot.generation) {
        holders.set(slotKey(token.slot), entry.hash)
      }
    }
  }
}

/** Returns the reason why no token for this slot can be issued, or undefined. */
export function causeAgainstIssue(table: TokenTable, slot: Slot): RefusalCause | undefined {
  const holder = holderOf(table, slot)
  if (holder === undefined || holder.slot.generation < slot.generation) return undefined
  return holder.slot.generation === slot.generation ? 'duplicate-slot' : 'slot-superseded'
}

/** Returns the unused tokens of a slot; they become void when a new one is issued. */
export function openTokensOf(table: TokenTable, slot: Slot): readonly TokenState[] {
  const key = slotKey(slot)
  return [...table.tokens.values()].filter((token) => token.use === undefined && slotKey(token.slot) === key)
}

/**
 * Decides whether to accept a token. The first use binds it to the peer's key. The same peer may present it again, in
 * case the response was lost.
 */
export function decideToken(table: TokenTable, presented: PresentedToken, now: number): TokenDecision {
  const hash = hashToken(presented.token)
  const token = table.tokens.get(hash)
  if (token === undefined) return { decision: 'refuse', cause: 'token-unknown' }
  if (token.cluster !== presented.cluster) return { decision: 'refuse', cause: 'token-other-cluster' }
  if (token.use !== undefined) return decideRepeat(table, token, token.use, presented.peer, now)
  if (token.expiresAt <= now) return { decision: 'refuse', cause: 'token-expired' }
  const cause = causeAgainstIssue(table, token.slot)
  if (cause !== undefined) return { decision: 'refuse', cause }
  return { decision: 'first-use', token, entry: { type: 'used', hash, peer: presented.peer, usedAt: now } }
}

function decideRepeat(
  table: TokenTable,
  token: TokenState,
  use: { readonly peer: PeerId; readonly usedAt: number },
  peer: PeerId,
  now: number,
): TokenDecision {
  if (use.peer !== peer || use.usedAt + RETRY_WINDOW_MS <= now) return { decision: 'refuse', cause: 'token-used' }
  const isHolder = table.holders.get(slotKey(token.slot)) === token.hash
  return isHolder ? { decision: 'repeat', token } : { decision: 'refuse', cause: 'slot-superseded' }
}

/** Returns the token of a slot's current holder, of any generation. */
export function holderOf(table: TokenTable, slot: Slot): TokenState | undefined {
  return table.tokens.get(table.holders.get(slotKey(slot)) ?? '')
}

/** Returns the lines that still matter, to compact the journal: those of valid unused tokens and of holders. */
export function compactEntries(table: TokenTable, now: number): readonly TokenEntry[] {
  const holders = new Set(table.holders.values())
  return [...table.tokens.values()].flatMap(({ use, ...token }): TokenEntry[] => {
    const isOpen = use === undefined && token.expiresAt > now
    if (!isOpen && !holders.has(token.hash)) return []
    const issued: TokenEntry = { type: 'issued', token }
    return use === undefined ? [issued] : [issued, { type: 'used', hash: token.hash, ...use }]
  })
}
