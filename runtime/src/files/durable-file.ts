import { randomUUID } from 'node:crypto'
import { link, mkdir, open, readdir, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { systemCode } from './system-error.ts'

const TEMPORARY = /^\.[0-9a-f-]{36}\.new$/

/**
 * Replaces a file by another with this content, mode 0600, so that after a crash either the old or the new one is there,
 * whole. The directory is made (0700) when it is missing.
 *
 * @throws the error of the system
 */
export async function replaceFile(path: string, content: string | Uint8Array): Promise<void> {
  await writeAtomically(path, content, (temporary) => rename(temporary, path))
}

/**
 * As `replaceFile`, but only if the path is free: of several callers at once, one succeeds.
 *
 * @throws the error of the system; EEXIST - the path is taken
 */
export async function createFile(path: string, content: string | Uint8Array): Promise<void> {
  await writeAtomically(path, content, async (temporary) => {
    await link(temporary, path)
    await rm(temporary)
  })
}

/** Removes a file for good; a missing one is fine, and so is a missing directory. @throws the error of the system */
export async function removeFile(path: string): Promise<void> {
  try {
    await rm(path, { force: true })
    await syncPath(dirname(path))
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error
  }
}

/** Removes half-written files that a crash has left in a directory. @throws the error of the system */
export async function clearTemporaryFiles(directory: string): Promise<void> {
  for (const name of await readdir(directory)) {
    if (TEMPORARY.test(name)) await rm(join(directory, name), { force: true })
  }
}

/** Makes the names in a directory, or the content of a file, durable. @throws the error of the system */
export async function syncPath(path: string): Promise<void> {
  const directory = await open(path, 'r')
  try {
    await directory.sync()
  } finally {
    await directory.close()
  }
}

async function writeAtomically(
  path: string,
  content: string | Uint8Array,
  commit: (temporary: string) => Promise<void>,
): Promise<void> {
  const directory = dirname(path)
  const temporary = join(directory, `.${randomUUID()}.new`)
  await mkdir(directory, { recursive: true, mode: 0o700 })
  try {
    await writeSynced(temporary, content)
    await commit(temporary)
  } catch (error) {
    await rm(temporary, { force: true })
    throw error
  }
  await syncPath(directory)
}

async function writeSynced(path: string, content: string | Uint8Array): Promise<void> {
  const file = await open(path, 'wx', 0o600)
  try {
    await file.writeFile(content)
    await file.sync()
  } finally {
    await file.close()
  }
}
