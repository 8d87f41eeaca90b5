import { cacheFormat, decodeStored } from '@muster/protocol/stored/stored-format.ts'
import { Type } from 'typebox'
import { MAX_ADDRESSES, type RememberedPeer } from '../membership/dialing/dialing-state.ts'
import { isPeerId } from '../trust/peer-id.ts'

/** Files in the folder of a mesh node. Each is replaced as a whole, except for the journal. */
export const FILES = {
  seed: 'seed',
  certificate: 'certificate',
  definition: 'definition',
  revocations: 'revocations',
  remembered: 'remembered-peers',
  bootId: 'boot-id',
  usedTokens: 'used-tokens',
  journal: 'issuer-journal',
} as const

/** Largest accepted size of each file, in bytes. */
export const MAX_BYTES = {
  seed: 64,
  certificate: 4096,
  definition: 512 * 1024,
  revocations: 8 * 1024 * 1024,
  remembered: 4 * 1024 * 1024,
  bootId: 32,
  usedTokens: 4096,
} as const

/** Maximum number of remembered peers. */
export const MAX_REMEMBERED = 512
/** Maximum number of stored hashes of used tokens. */
export const MAX_USED_TOKENS = 16
const MAX_ADDRESS_CHARS = 256
const SEED_BYTES = 32
const REMEMBERED_VERSION = 1

/** Gossip and the cloud agents supply the peers again. */
const REMEMBERED_FORMAT = cacheFormat(
  'mesh/remembered-peers',
  Type.Object({
    v: Type.Literal(REMEMBERED_VERSION),
    peers: Type.Array(
      Type.Object({
        peer: Type.Refine(Type.String(), isPeerId),
        addresses: Type.Array(Type.String({ maxLength: MAX_ADDRESS_CHARS }), { maxItems: MAX_ADDRESSES }),
        lastSeenAt: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
      }),
      { maxItems: MAX_REMEMBERED },
    ),
  }),
)

const JWS = /^[\w-]+\.[\w-]+\.[\w-]+$/
const STATEMENT = /^[\w-]+$/
const TOKEN = /^[\w-]{43}$/
const HASH = /^[0-9a-f]{64}$/
const NUMBER = /^[0-9]{1,16}$/

/** All decoders return undefined for invalid content. */
export function decodeSeed(text: string): Uint8Array | undefined {
  const line = lineOf(text)
  if (line === undefined || !TOKEN.test(line)) return undefined
  const seed = Buffer.from(line, 'base64url')
  return seed.length === SEED_BYTES ? new Uint8Array(seed) : undefined
}

export function encodeSeed(seed: Uint8Array): string {
  return `${Buffer.from(seed).toString('base64url')}\n`
}

/** Decodes one signed document, without checking its signature. */
export function decodeDocument(text: string): string | undefined {
  return matching(text, JWS)
}

export function decodeDefinition(text: string): string | undefined {
  return matching(text, STATEMENT)
}

export function decodeDocuments(text: string): readonly string[] | undefined {
  return matchingLines(text, JWS)
}

export function decodeUsedTokens(text: string): readonly string[] | undefined {
  return matchingLines(text, HASH)?.slice(-MAX_USED_TOKENS)
}

export function decodeBootId(text: string): number | undefined {
  const line = matching(text, NUMBER)
  return line !== undefined && Number.isSafeInteger(Number(line)) ? Number(line) : undefined
}

export function encodeLines(lines: readonly (string | number)[]): string {
  return lines.map((line) => `${line}\n`).join('')
}

/** Keeps the peers that were seen last, within the bounds of the file. */
export function trimRemembered(peers: readonly RememberedPeer[]): readonly RememberedPeer[] {
  const newest = [...peers].sort((a, b) => b.lastSeenAt - a.lastSeenAt).slice(0, MAX_REMEMBERED)
  return newest.map(({ peer, addresses, lastSeenAt }) => ({
    peer,
    addresses: addresses.filter((each) => each.length <= MAX_ADDRESS_CHARS).slice(0, MAX_ADDRESSES),
    lastSeenAt: Math.max(0, Math.round(lastSeenAt)),
  }))
}

/** @param peers - returned by `trimRemembered` */
export function encodeRemembered(peers: readonly RememberedPeer[]): string {
  return `${JSON.stringify({ v: REMEMBERED_VERSION, peers })}\n`
}

export function decodeRemembered(text: string): readonly RememberedPeer[] | undefined {
  return decodeStored(REMEMBERED_FORMAT, text, FILES.remembered)?.peers
}

function lineOf(text: string): string | undefined {
  const [line, end, ...rest] = text.split('\n')
  return end === '' && rest.length === 0 ? line : undefined
}

function matching(text: string, pattern: RegExp): string | undefined {
  const line = lineOf(text)
  return line !== undefined && pattern.test(line) ? line : undefined
}

function matchingLines(text: string, pattern: RegExp): readonly string[] | undefined {
  if (text === '') return []
  const lines = text.split('\n')
  return lines.pop() === '' && lines.every((line) => pattern.test(line)) ? lines : undefined
}
