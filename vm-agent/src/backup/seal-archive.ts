import { createCipheriv, createDecipheriv } from 'node:crypto'
import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import type { Secret } from '@muster/protocol/secret.ts'
import { MAX_BACKUP_FILE_BYTES } from '@muster/protocol/wire/clusters/backups.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { decodeArchive, encodeArchive, type FolderArchive } from './archive-format.ts'
import { BackupError } from './backup-error.ts'

/*
 * A sealed backup consists of a 12-byte nonce, a 16-byte tag and the gzipped archive encrypted with AES-256-GCM. The
 * cloud agents that store it do not need to read it. The cipher is native, so a megabyte takes only milliseconds.
 */

const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** Maximum size of a decompressed archive: the file contents plus the largest possible index. */
const MAX_ARCHIVE_BYTES = MAX_BACKUP_FILE_BYTES + 128 * 1024 * 1024

/** Compresses and encrypts an archive. @param key - 32 bytes in hexadecimal */
export async function sealArchive(archive: FolderArchive, key: Secret, random: Random): Promise<Uint8Array> {
  const nonce = random.bytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, Buffer.from(key.reveal(), 'hex'), nonce)
  const sealed = cipher.update(await promisify(gzip)(encodeArchive(archive)))
  cipher.final()
  return Buffer.concat([nonce, cipher.getAuthTag(), sealed])
}

/** Decrypts and decodes the output of `sealArchive`. @throws {BackupError} damaged */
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
    if (cause instanceof BackupError) throw cause
    throw new BackupError('damaged', 'The backup cannot be decrypted: it was encrypted with a different key', {
      cause,
    })
  }
}
