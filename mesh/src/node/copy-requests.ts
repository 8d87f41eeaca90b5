import { createHash } from 'node:crypto'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters.ts'
import { KeepAnswer, type KeepQuestion, type KeptCopy, PIECE_BYTES } from '@muster/protocol/wire/kept-copies.ts'
import { MeshError } from '../fault.ts'
import type { PeerId } from '../trust/membership.ts'
import { KEEP_PROTOCOL, type ProgramRequests } from './program-requests.ts'

type AnswerOf<Type extends KeepAnswer['type']> = Extract<KeepAnswer, { readonly type: Type }>

/**
 * Gives copies of kept folders to a cloud agent, and gets them from one.
 *
 * All of it throws {MeshError} unreachable, refused, malformed; the reason of the signal.
 */
export interface CopyRequests {
  /** Resolves when the copy is on the agent's disk. */
  store(agent: PeerId, copy: KeptCopy, sealed: Uint8Array, signal: AbortSignal): Promise<void>
  newest(agent: PeerId, slot: ClusterSlot, except: readonly string[], signal: AbortSignal): Promise<AnswerOf<'newest'>>
  /** The sealed bytes, as their digest says. */
  read(agent: PeerId, slot: ClusterSlot, copy: KeptCopy, signal: AbortSignal): Promise<Uint8Array>
  tell(agent: PeerId, text: string, isTrouble: boolean, signal: AbortSignal): Promise<void>
}

/** Answers in a row that bring a transfer no further. */
const MAX_SAME_OFFSET = 3

/** Over the streams of a cluster. */
export function createCopyRequests(programs: Pick<ProgramRequests, 'ask'>): CopyRequests {
  const ask = async <Type extends KeepQuestion['type']>(
    agent: PeerId,
    question: KeepQuestion & { readonly type: Type },
    signal: AbortSignal,
  ) => {
    const request = new TextEncoder().encode(JSON.stringify(question))
    const answer = decodeJson(KeepAnswer, await programs.ask(agent, KEEP_PROTOCOL, request, signal))
    const isFitting = (one: KeepAnswer): one is AnswerOf<Type> => one.type === question.type
    if (answer !== undefined && isFitting(answer)) return answer
    throw new MeshError('malformed', 'The answer of the cloud agent is none about a copy')
  }
  return {
    async store(agent, copy, sealed, signal) {
      let offset = 0
      for (let repeated = 0; offset < copy.bytes; ) {
        const piece = Buffer.from(sealed.subarray(offset, offset + PIECE_BYTES)).toString('base64url')
        const next = (await ask(agent, { type: 'store', copy, offset, piece }, signal)).offset
        repeated = next > offset ? 0 : repeated + 1
        if (repeated > MAX_SAME_OFFSET) throw new MeshError('refused', 'The cloud agent does not take the copy')
        offset = next
      }
    },
    newest: (agent, slot, except, signal) => ask(agent, { type: 'newest', slot, except: [...except] }, signal),
    async read(agent, slot, { digest, bytes }, signal) {
      const pieces: Uint8Array[] = []
      for (let offset = 0; offset < bytes; ) {
        const { piece } = await ask(agent, { type: 'read', slot, digest, offset }, signal)
        const part = Buffer.from(piece, 'base64url')
        if (part.length === 0 || part.length > bytes - offset) throw changed()
        pieces.push(part)
        offset += part.length
      }
      const sealed = Buffer.concat(pieces)
      if (createHash('sha256').update(sealed).digest('hex') !== digest) throw changed()
      return sealed
    },
    async tell(agent, text, isTrouble, signal) {
      await ask(agent, { type: 'tell', text, isTrouble }, signal)
    },
  }
}

function changed(): MeshError {
  return new MeshError('malformed', 'The cloud agent sends another copy than it has named')
}
