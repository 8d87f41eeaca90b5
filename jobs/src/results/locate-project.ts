import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { followLinks, pathBelow, pathsIn, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import { readUpload, saveUpload, withFolderLock } from '../laptop/local-state.ts'
import { identify } from '../laptop/project-state.ts'
import { updateUnfetched } from '../laptop/unfetched.ts'

/**
 * Returns the folder that a run came from, and updates its record if that has moved. Another folder at the same path, such
 * as a new clone, does not count. Undefined unless it is beside its former path, or is `named`, or contains the working folder.
 */
export async function locateProject(
  deps: JobsDeps,
  run: string,
  named: string | undefined,
): Promise<string | undefined> {
  const upload = await readUpload(deps, run)
  if (upload === undefined) return undefined
  const former = upload.project.folder
  const isProject = (path: string) => identify(path) === upload.identity
  if (upload.identity === undefined) return existsSync(former) ? former : undefined
  if (isProject(former)) return former
  const around = withParents(followLinks(deps.environment.workingFolder))
  const folder = [named ?? [], around, pathsIn(dirname(former))].flat().find(isProject)
  if (folder === undefined) return undefined

  const rebase = (path: string) => {
    const inner = pathBelow(former, path)
    return inner === undefined ? path : join(folder, inner)
  }
  await withFolderLock(deps, run, async () => {
    // Another command may have fetched the run meanwhile.
    const current = await readUpload(deps, run)
    if (current === undefined) return
    const [readOnly, accept] = [current.readOnly.map(rebase), current.accept.map(rebase)]
    await saveUpload(deps, run, { ...current, project: { ...current.project, folder }, readOnly, accept })
    await updateUnfetched(deps, run, { folder })
  })
  deps.terminal.note(printable(`The project has moved to ${folder}.`))
  return folder
}
