import { chmod, mkdir, readFile, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { removeFile, replaceFile, syncPath } from '@muster/runtime/files/durable-file.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { UpdateError } from './update-error.ts'

/** Name of the versions folder in the state directory. The launcher hard-codes it too. */
export const VERSIONS = 'versions'
/** Folder for downloads in progress. */
const DOWNLOADS = 'download'
/** Number of starts that an unconfirmed version gets. */
export const TRIAL_STARTS = 3
const PROGRAM = 'muster-agent'
/** Folder names that the launcher accepts. */
const FOLDER = /^[0-9A-Za-z+-][0-9A-Za-z.+-]*$/
const TRIAL = /^trial\.\d$/
/** Maximum size of a pointer file, which holds one folder name. */
const MAX_POINTER_BYTES = 300

/**
 * The pointer files that the launcher reads. Each names a folder, which may not exist. An invalid trial pointer has the
 * folder ''.
 */
export interface Pointers {
  readonly current: string | undefined
  readonly previous: string | undefined
  readonly trial: { readonly folder: string; readonly startsLeft: number } | undefined
}

/** The installed versions in the state directory. Every step is atomic, even across a power cut. */
export interface VersionStore {
  readonly path: string
  /** Where a download is kept. */
  downloadOf(sha256: string): string
  programOf(folder: string): string
  isInstalled(folder: string): Promise<boolean>
  pointers(): Promise<Pointers>
  /** Installs a verified download as the version `folder`. */
  install(sha256: string, folder: string): Promise<void>
  /** Makes the launcher try this version for the next {@link TRIAL_STARTS} starts. */
  beginTrial(folder: string): Promise<void>
  /** Makes the version on trial the current one, and keeps the old one as `previous`. */
  confirm(folder: string): Promise<void>
  endTrial(): Promise<void>
  /** Falls back to the version in the image. */
  forgetCurrent(): Promise<void>
  /** Removes all versions and downloads but these. */
  tidy(keep: { readonly folders: readonly string[]; readonly download: string | undefined }): Promise<void>
}

/** Dependencies of a store. */
export interface VersionStoreOptions {
  /** Called before each step that changes the disk. For tests. */
  readonly onStep?: (step: string) => void
}

/** All methods of the store may throw. @throws {UpdateError} disk-full, state */
export function createVersionStore(stateDir: string, options: VersionStoreOptions = {}): VersionStore {
  const path = join(stateDir, VERSIONS)
  const at = (name: string) => join(path, name)
  const programOf = (folder: string) => join(path, folder, PROGRAM)
  const step = (name: string) => options.onStep?.(name)
  const guard = <T>(work: () => Promise<T>) => guarded(path, work)

  async function point(name: string, folder: string): Promise<void> {
    step(`write ${name}`)
    await replaceFile(at(name), `${folder}\n`)
  }

  async function read(name: string): Promise<string | undefined> {
    try {
      if ((await stat(at(name))).size > MAX_POINTER_BYTES) return undefined
      const folder = (await readFile(at(name), 'utf8')).trim()
      return FOLDER.test(folder) ? folder : undefined
    } catch {
      // Like the launcher, treat an unreadable pointer as absent.
      return undefined
    }
  }

  async function removeTrials(): Promise<void> {
    for (const name of await namesIn(path)) {
      if (!TRIAL.test(name)) continue
      step(`remove ${name}`)
      await rm(at(name), { recursive: true, force: true })
    }
    await syncPath(path)
  }

  async function pointers(): Promise<Pointers> {
    const trials = (await namesIn(path)).filter((name) => TRIAL.test(name))
    // Of several the launcher takes the one with most starts left.
    const trial = trials.sort().at(-1)
    const onTrial = trial === undefined ? undefined : ((await read(trial)) ?? '')
    return {
      current: await read('current'),
      previous: await read('previous'),
      trial: onTrial === undefined ? undefined : { folder: onTrial, startsLeft: Number(trial?.at(-1)) },
    }
  }

  return {
    path,
    downloadOf: (sha256) => join(path, DOWNLOADS, sha256),
    programOf,
    isInstalled: (folder) => isFile(programOf(folder)),
    pointers: () => guard(pointers),
    install: (sha256, folder) =>
      guard(async () => {
        const fresh = at(`${folder}.new`)
        step('make folder')
        await rm(fresh, { recursive: true, force: true })
        await mkdir(fresh, { mode: 0o700 })
        step('move download')
        await rename(join(path, DOWNLOADS, sha256), join(fresh, PROGRAM))
        step('seal program')
        // Only root needs to run it; the parent folders are private anyway.
        await chmod(join(fresh, PROGRAM), 0o700)
        await syncPath(join(fresh, PROGRAM))
        await syncPath(fresh)
        step('move folder')
        await rm(at(folder), { recursive: true, force: true })
        await rename(fresh, at(folder))
        await syncPath(path)
      }),
    beginTrial: (folder) =>
      guard(async () => {
        await removeTrials()
        await point(`trial.${TRIAL_STARTS}`, folder)
      }),
    confirm: (folder) =>
      guard(async () => {
        const { current } = await pointers()
        if (current !== undefined && current !== folder) await point('previous', current)
        await point('current', folder)
        await removeTrials()
      }),
    endTrial: () => guard(removeTrials),
    forgetCurrent: () =>
      guard(async () => {
        step('remove current')
        await removeFile(at('current'))
      }),
    tidy: ({ folders, download }) =>
      guard(async () => {
        for (const name of await namesIn(path)) {
          const isFolder = (await stat(at(name))).isDirectory()
          if (!isFolder || name === DOWNLOADS || folders.includes(name)) continue
          step(`remove ${name}`)
          await rm(at(name), { recursive: true, force: true })
        }
        for (const name of await namesIn(at(DOWNLOADS))) {
          if (name !== download) await rm(join(at(DOWNLOADS), name), { recursive: true, force: true })
        }
      }),
  }
}

/** Runs `work` and converts file system errors into `UpdateError`s with a hint. */
export async function guarded<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    const code = systemCode(cause)
    if (code === undefined || cause instanceof UpdateError) throw cause
    if (code === 'ENOSPC' || code === 'EDQUOT') {
      const hint = `Free up some space in ${path}; the agent retries automatically.`
      throw new UpdateError('disk-full', `not enough space for a new version in ${path}`, { cause, hint })
    }
    throw new UpdateError('state', `${path} cannot be used (${code})`, {
      cause,
      hint: "Check the state directory's permissions and file system.",
    })
  }
}

async function isFile(path: string): Promise<boolean> {
  try {
    const found = await stat(path)
    return found.isFile() && found.size > 0
  } catch {
    return false
  }
}
