import { dirname } from 'node:path'
import { createPrivateFile, openPrivateFolder, readPrivateFile } from '@muster/mesh/storage/private-file.ts'
import { StorageError } from '@muster/mesh/storage/storage-error.ts'
import { decodeSeed, encodeSeed, MAX_BYTES } from '@muster/mesh/storage/stored-files.ts'
import type { Random } from '@muster/runtime/time/random.ts'

const SEED_BYTES = 32

/**
 * Returns the seed of the coordinator's key, generating the file if needed. Processes that start concurrently all get
 * the same seed.
 *
 * @throws {StorageError} damaged, unsafe, unusable
 */
export async function openKeyFile(path: string, random: Pick<Random, 'bytes'>): Promise<Uint8Array> {
  const known = await readKeyFile(path)
  if (known !== undefined) return known
  await openPrivateFolder(dirname(path))
  await createPrivateFile(path, encodeSeed(random.bytes(SEED_BYTES)))
  const drawn = await readKeyFile(path)
  if (drawn === undefined)
    throw new StorageError('unusable', `${path} disappeared right after it was created`, {
      hint: 'Restart the coordinator.',
    })
  return drawn
}

/**
 * Reads the seed from a file; undefined if the file does not exist.
 *
 * @throws {StorageError} damaged, unsafe, unusable
 */
export async function readKeyFile(path: string): Promise<Uint8Array | undefined> {
  const bytes = await readPrivateFile(path, MAX_BYTES.seed)
  if (bytes === undefined) return undefined
  const seed = decodeSeed(Buffer.from(bytes).toString('utf8'))
  if (seed !== undefined) return seed
  throw new StorageError('damaged', `${path} is not a mesh key`, {
    hint: 'Restore the key from a backup. Members of existing clusters reject any other key.',
    details: { path },
  })
}
