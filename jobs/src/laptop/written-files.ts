import { join } from 'node:path'
import { cacheFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { Type } from 'typebox'
import type { ComputerDeps } from '../deps.ts'
import { shortHash, statePath } from './local-state.ts'
import { hasDataName } from './private-files.ts'
import { stampOf } from './project-files.ts'
import { identify, statsOf } from './project-state.ts'

/* What a job has written is no secret, until the user edits it: she may fill a password into a job's template. */

/** Without it, the next run only asks about those files. */
const FORMAT = cacheFormat('jobs/written', Type.Array(Type.Tuple([Type.String(), Type.String()])))

type Deps = Pick<ComputerDeps, 'environment'>

const fileOf = (deps: Deps, folder: string) => statePath(deps, `${shortHash([identify(folder)])}.written`)

/** Returns the stamps with which jobs have left files in a folder, by relative path. */
export async function readWritten(deps: Deps, folder: string): Promise<ReadonlyMap<string, string>> {
  return new Map(await readStoredFile(fileOf(deps, folder), FORMAT))
}

/**
 * Adds the files that a job has created. A file of hers stays hers, even if a job has changed it. The caller must hold the
 * folder's lock.
 *
 * @param given - the stamps of what the job was given
 */
export async function recordWritten(
  deps: Deps,
  folder: string,
  paths: readonly string[],
  given: ReadonlyMap<string, string>,
): Promise<void> {
  const candidates = paths.filter((path) => !hasDataName(path))
  if (candidates.length === 0) return
  const earlier = await readWritten(deps, folder)
  const stampNow = (path: string) => {
    const stats = statsOf(join(folder, path))
    return stats?.isFile() ? stampOf(stats) : undefined
  }
  const created = candidates.filter((path) => !given.has(path) || given.get(path) === earlier.get(path))
  const written = new Map([...earlier].filter(([path, stamp]) => stampNow(path) === stamp))
  for (const path of created) written.set(path, stampNow(path) ?? '')
  await replaceFile(fileOf(deps, folder), JSON.stringify([...written]))
}
