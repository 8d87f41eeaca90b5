import { createCipheriv, createDecipheriv } from 'node:crypto'
import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import type { Secret } from '@muster/protocol/secret.ts'
import { MAX_KEPT_BYTES } from '@muster/protocol/wire/kept-copies.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { decodeArchive, encodeArchive, type FolderArchive } from './folder-archive.ts'
import { KeepError } from './keep-error.ts'

/*
 * A sealed copy: 12 random bytes, the 16 bytes of the seal, and the compressed archive by AES-256-GCM. The agents that
 * keep it are not asked to read it. Native code: a megabyte takes milliseconds, and the machine has other work.
 */

const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** The files, and paths of the most entries. */
const MAX_ARCHIVE_BYTES = MAX_KEPT_BYTES + 128 * 1024 * 1024

/** @param key - 32 bytes in hexadecimal */
export async function sealArchive(archive: FolderArchive, key: Secret, random: Random): Promise<Uint8Array> {
  const nonce = random.bytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, Buffer.from(key.reveal(), 'hex'), nonce)
  const sealed = cipher.update(await promisify(gzip)(encodeArchive(archive)))
  cipher.final()
  return Buffer.concat([nonce, cipher.getAuthTag(), sealed])
}

/** Opens what `sealArchive` has made with the same key. @throws {KeepError} damaged */
export async function openArchive(sealed: Uint8Array, key: Secret): Promise<FolderArchive> {
  try {
    const start = NONCE_BYTES + TAG_BYTES
    const decipher = createDecipheriv(CIPHER, Buffer.from(key.reveal(), 'hex'), sealed.subarray(0, NONCE_BYTES), {
      authTagLength: TAG_BYTES,
    })
    decipher.setAuthTag(sealed.subarray(NONCE_BYTES, start))
    const compressed = Buffer.concat([decipher.update(sealed.subarray(start)), decipher.final()])
    return decodeArchive(await promisify(gunzip)(compressed, { maxOutputLength: MAX_ARCHIVE_BYTES }))
  } catch (cause) {
    if (cause instanceof KeepError) throw cause
    throw new KeepError('damaged', 'The copy of the folders cannot be opened: it was sealed with another key', {
      cause,
    })
  }
}
