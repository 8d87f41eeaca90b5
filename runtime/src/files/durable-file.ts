import { randomUUID } from 'node:crypto'
import { chmod, link, mkdir, open, readdir, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { systemCode } from './system-error.ts'

const TEMPORARY = /^\.[0-9a-f-]{36}\.new$/

/**
 * Atomically and durably replaces a file, with mode 0600. A missing directory is created with mode 0700.
 *
 * @throws system errors
 */
export async function replaceFile(path: string, content: string | Uint8Array): Promise<void> {
  await writeAtomically(path, content, (temporary) => rename(temporary, path))
}

/**
 * Like `replaceFile`, but fails if the file exists. Of several concurrent callers, exactly one succeeds.
 *
 * @throws system errors; EEXIST - the file exists
 */
export async function createFile(path: string, content: string | Uint8Array): Promise<void> {
  await writeAtomically(path, content, async (temporary) => {
    await link(temporary, path)
    await rm(temporary)
  })
}

/** Durably deletes a file. A missing file or directory is not an error. @throws system errors */
export async function removeFile(path: string): Promise<void> {
  try {
    await rm(path, { force: true })
    await syncPath(dirname(path))
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error
  }
}

/** Deletes temporary files that a crash left in a directory. @throws system errors */
export async function clearTemporaryFiles(directory: string): Promise<void> {
  for (const name of await readdir(directory)) {
    if (TEMPORARY.test(name)) await rm(join(directory, name), { force: true })
  }
}

/** Calls fsync on a file or directory. @throws system errors */
export async function syncPath(path: string): Promise<void> {
  // Windows cannot flush a directory, or a file that is open only for reading.
  if (process.platform === 'win32') return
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

/** Like `replaceFile`, for a file that every user can read. */
export async function replacePublicFile(path: string, content: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o755 })
  const draft = `${path}.muster-new`
  await replaceFile(draft, content)
  await chmod(draft, 0o644)
  await rename(draft, path)
}
