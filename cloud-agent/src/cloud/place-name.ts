import { hash } from 'node:crypto'
import type { Slot } from '@muster/mesh/mesh.ts'

const PREFIX = 'muster-'
const CLUSTER_CHARS = 7
const GENERATION_CHARS = 4
const REST_CHARS = 9
/** Base 32 of RFC 4648 in lower case: valid in host names, tags, tokens and labels of all clouds. */
const ALPHABET = 'abcdefghijklmnopqrstuvwxyz234567'
const NAME = new RegExp(
  `^${PREFIX}([${ALPHABET}]{${CLUSTER_CHARS}})([${ALPHABET}]{${GENERATION_CHARS}})[${ALPHABET}]{${REST_CHARS}}$`,
)
/** Later generations have other names all the same, as the rest is a hash of all. */
const MAX_GENERATION = ALPHABET.length ** GENERATION_CHARS - 1

/**
 * The one name of a place in all clouds: its instance's name, tag and idempotency token. Begins with the tag of its cluster
 * and the generation, so that an agent without its journal knows whose machines it finds. The rest is a hash; strangers
 * learn no more than which machines belong together.
 */
export function placeName(cluster: string, { service, cloud, slot, generation }: Slot): string {
  const rest = digestOf([cluster, service, cloud, slot, generation]).slice(0, REST_CHARS)
  return PREFIX + clusterTag(cluster) + encodeGeneration(generation) + rest
}

/** Asked for again and again in each step of a cluster. */
let lastTag: { readonly cluster: string; readonly tag: string } | undefined

/** What names of all places of a cluster begin with, after the prefix. */
export function clusterTag(cluster: string): string {
  if (lastTag?.cluster !== cluster) lastTag = { cluster, tag: digestOf([cluster]).slice(0, CLUSTER_CHARS) }
  return lastTag.tag
}

/** Whether a text has the form of a place's name. */
export function isPlaceName(text: string): boolean {
  return NAME.test(text)
}

/** What the name of a place says; undefined for any other text. */
export function readPlaceName(text: string): { readonly clusterTag: string; readonly generation: number } | undefined {
  const [, tag, digits] = NAME.exec(text) ?? []
  if (tag === undefined || digits === undefined) return undefined
  const generation = [...digits].reduce((sum, digit) => sum * ALPHABET.length + ALPHABET.indexOf(digit), 0)
  return { clusterTag: tag, generation }
}

function encodeGeneration(generation: number): string {
  const digits = Math.min(generation, MAX_GENERATION).toString(ALPHABET.length).padStart(GENERATION_CHARS, '0')
  return Array.from(digits, (digit) => ALPHABET[Number.parseInt(digit, ALPHABET.length)]).join('')
}

function digestOf(parts: readonly unknown[]): string {
  return toBase32(hash('sha256', JSON.stringify(parts), 'buffer'))
}

/** As many characters as the longest part of a name needs. */
function toBase32(bytes: Uint8Array): string {
  let text = ''
  for (let bit = 0; bit < REST_CHARS * 5; bit += 5) {
    const byte = Math.floor(bit / 8)
    const pair = ((bytes[byte] ?? 0) << 8) | (bytes[byte + 1] ?? 0)
    text += ALPHABET[(pair >> (11 - (bit % 8))) & 31]
  }
  return text
}
