import { createHash } from 'node:crypto'
import { decodeJson, encodeJson } from '@muster/protocol/encoding/json.ts'
import { type Backup, type BackupRequest, BackupResponse, CHUNK_BYTES } from '@muster/protocol/wire/clusters/backups.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import { MeshError } from '../mesh-error.ts'
import type { PeerId } from '../trust/membership.ts'
import { BACKUP_PROTOCOL, type ProgramRequests } from './program-requests.ts'

type ResponseOf<Type extends BackupResponse['type']> = Extract<BackupResponse, { readonly type: Type }>

/**
 * Uploads backups to a cloud agent and downloads them from one.
 *
 * All methods throw {MeshError} unreachable, refused or malformed, or the signal's reason.
 */
export interface BackupClient {
  /** Uploads a backup. Resolves once it is on the agent's disk. */
  store(agent: PeerId, copy: Backup, sealed: Uint8Array, signal: AbortSignal): Promise<void>
  newest(
    agent: PeerId,
    slot: ClusterSlot,
    except: readonly string[],
    signal: AbortSignal,
  ): Promise<ResponseOf<'newest'>>
  /** Downloads the encrypted backup and verifies its digest. */
  read(agent: PeerId, slot: ClusterSlot, copy: Backup, signal: AbortSignal): Promise<Uint8Array>
  report(agent: PeerId, text: string, isProblem: boolean, signal: AbortSignal): Promise<void>
}

/** Maximum number of consecutive responses without progress before an upload fails. */
const MAX_SAME_OFFSET = 3

/** Creates a backup client on top of a cluster's program requests. */
export function createBackupClient(programs: Pick<ProgramRequests, 'send'>): BackupClient {
  const send = async <Type extends BackupRequest['type']>(
    agent: PeerId,
    message: BackupRequest & { readonly type: Type },
    signal: AbortSignal,
  ) => {
    const request = encodeJson(message)
    const response = decodeJson(BackupResponse, await programs.send(agent, BACKUP_PROTOCOL, request, signal))
    const isFitting = (one: BackupResponse): one is ResponseOf<Type> => one.type === message.type
    if (response !== undefined && isFitting(response)) return response
    throw new MeshError('malformed', 'The cloud agent sent an invalid backup response')
  }
  return {
    async store(agent, copy, sealed, signal) {
      let offset = 0
      for (let repeated = 0; offset < copy.bytes; ) {
        const piece = Buffer.from(sealed.subarray(offset, offset + CHUNK_BYTES)).toString('base64url')
        const next = (await send(agent, { type: 'store', copy, offset, piece }, signal)).offset
        repeated = next > offset ? 0 : repeated + 1
        if (repeated > MAX_SAME_OFFSET) throw new MeshError('refused', 'The cloud agent did not accept the backup')
        offset = next
      }
    },
    newest: (agent, slot, except, signal) => send(agent, { type: 'newest', slot, except: [...except] }, signal),
    async read(agent, slot, { digest, bytes }, signal) {
      const pieces: Uint8Array[] = []
      for (let offset = 0; offset < bytes; ) {
        const { piece } = await send(agent, { type: 'read', slot, digest, offset }, signal)
        const part = Buffer.from(piece, 'base64url')
        if (part.length === 0 || part.length > bytes - offset) throw changed()
        pieces.push(part)
        offset += part.length
      }
      const sealed = Buffer.concat(pieces)
      if (createHash('sha256').update(sealed).digest('hex') !== digest) throw changed()
      return sealed
    },
    async report(agent, text, isProblem, signal) {
      await send(agent, { type: 'event', text, isProblem }, signal)
    },
  }
}

function changed(): MeshError {
  return new MeshError('malformed', 'The backup from the cloud agent does not match its size or digest')
}
