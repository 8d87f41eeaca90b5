import { createFile, removeFile, replaceFile } from '@muster/runtime/files/durable-file.ts'
import * as privateFile from '@muster/runtime/files/private-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { damaged, StorageError, unsafe, unusable } from './storage-error.ts'

/**
 * Creates a folder that only its owner may enter. @throws {StorageError} unsafe - a link, or another user's; unusable
 */
export async function openPrivateFolder(path: string): Promise<void> {
  await withStorageErrors(path, 'used', () => privateFile.openPrivateFolder(path))
}

/**
 * Reads a file that only its owner may read; undefined if it is missing.
 *
 * @throws {StorageError} unsafe - a link, not a plain file, or another user's; damaged - above `maxBytes`; unusable
 */
export function readPrivateFile(path: string, maxBytes: number): Promise<Uint8Array | undefined> {
  return withStorageErrors(path, 'read', () => privateFile.readPrivateFile(path, maxBytes))
}

/** Replaces a file atomically and durably, with mode 0600. @throws {StorageError} unusable */
export async function writePrivateFile(path: string, content: string): Promise<void> {
  await withStorageErrors(path, 'written', () => replaceFile(path, content))
}

/** Creates a file atomically and durably; returns false if it exists. @throws {StorageError} unusable */
export async function createPrivateFile(path: string, content: string): Promise<boolean> {
  try {
    await createFile(path, content)
    return true
  } catch (cause) {
    if (systemCode(cause) === 'EEXIST') return false
    throw unusable(path, 'written', cause)
  }
}

/** Deletes a file durably; it may be missing. @throws {StorageError} unusable */
export async function removePrivateFile(path: string): Promise<void> {
  await withStorageErrors(path, 'removed', () => removeFile(path))
}

/** Runs an operation on a file. @throws {StorageError} instead of errors of runtime and of the system */
export async function withStorageErrors<T>(path: string, verb: string, act: () => Promise<T>): Promise<T> {
  try {
    return await act()
  } catch (cause) {
    if (cause instanceof StorageError) throw cause
    if (!(cause instanceof privateFile.PrivateFileError)) throw unusable(path, verb, cause)
    if (cause.code === 'unsafe') throw unsafe(path, cause.message)
    throw damaged(path, cause.message, `Inspect ${path}; Muster never writes a file of this size there.`)
  }
}
