import { existsSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { Type } from 'typebox'
import type { JobsDeps } from '../deps.ts'
import { identifyFolder } from './consent.ts'
import { statePath } from './local-state.ts'
import { type FolderSize, isLarge, measureFolder, readIgnoreRules } from './project-files.ts'
import { findProjectRoot, findRepositoryTop, hasProjectFile, listCandidateRoots } from './project-root.ts'
import { identify } from './project-state.ts'
import { tracksFiles } from './repository.ts'

const Choice = Type.Object({
  /** Relative to the nearest project. */
  path: Type.String(),
  /** Of the chosen folder. If the nearest project has moved, the same path leads to another one. */
  identity: Type.Optional(Type.String()),
  /** False for a default, which holds only until she can be asked. */
  isChosen: Type.Boolean(),
})
const FORMAT = storedFormat('jobs/project-choice', Choice, {
  recovery: 'Move it out of the folder. Muster then asks again.',
})

const fileOf = (deps: JobsDeps, nearest: string) => statePath(deps, `${identifyFolder(nearest)}.root`)

/**
 * Returns the folder that a job gets a copy of. If git's top is above the nearest project file, it asks once.
 *
 * @param named - the value of --project, which is remembered
 * @throws {CliError} usage
 */
export async function chooseProject(deps: JobsDeps, named: string | undefined): Promise<string> {
  const { environment, terminal } = deps
  if (named !== undefined) return await remember(deps, checkNamed(deps, named), true)
  const nearest = findNearest(deps)
  const chosen = await recall(deps, nearest)
  if (chosen !== undefined && (chosen.isChosen || !terminal.isInteractive)) return chosen.root
  const top = findRepositoryTop(environment)
  if (top === undefined || top === nearest || !canStartIn(deps, top)) return nearest
  const hint = `To send all of it, add --project ${relative(followLinks(environment.workingFolder), top)}`
  if (!tracksFiles(environment, top, nearest)) {
    terminal.note(printable(`git tracks nothing in ${nearest}, so the job does not get the rest of ${top}. ${hint}`))
    return nearest
  }
  if (terminal.isInteractive)
    return await promptForProject(deps, nearest, top, 'This folder is part of a git repository.')
  if (!isLarge(measureFolder(top))) return await remember(deps, top, false)
  terminal.warn(printable(`The repository ${top} is large, so the job gets only ${nearest}. ${hint}`))
  return nearest
}

/** Returns the folder that contains the project and these real paths, if it can be a project and none has been chosen. */
export async function findFolderAbove(
  deps: JobsDeps,
  root: string,
  paths: readonly string[],
): Promise<string | undefined> {
  if (paths.length === 0 || (await recall(deps, findNearest(deps)))?.isChosen) return undefined
  return listCandidateRoots(deps.environment).find(
    (folder) => [root, ...paths].every((path) => pathBelow(folder, path) !== undefined) && canStartIn(deps, folder),
  )
}

/** Asks which of two folders is the project, and remembers the answer. */
export async function promptForProject(deps: JobsDeps, inner: string, outer: string, reason: string): Promise<string> {
  const lines = [outer, inner].map((folder) => printable(`${folder} (${formatSize(measureFolder(folder))})`))
  deps.terminal.report([`${reason} A job can get either folder:`, ...lines].join('\n  '), { projects: [outer, inner] })
  const isOuter = await deps.terminal.confirm(printable(`Is all of ${outer} the project?`), deps.signal)
  deps.terminal.note('To change this later, add --project FOLDER.')
  return await remember(deps, isOuter ? outer : inner, true)
}

/** Without a project file, a folder in which git tracks nothing is not a part of the repository around it. */
function findNearest({ environment }: JobsDeps): string {
  const [root, start] = [findProjectRoot(environment), followLinks(environment.workingFolder)]
  if (root === start || hasProjectFile(root) || !existsSync(join(root, '.git'))) return root
  return tracksFiles(environment, root, start) || !tracksFiles(environment, root, root) ? root : start
}

/** A job could not start in a folder that its project ignores. */
function canStartIn({ environment }: JobsDeps, folder: string): boolean {
  const inner = relative(folder, followLinks(environment.workingFolder))
  return inner === '' || !readIgnoreRules(folder).ignores(`${inner}/`)
}

function checkNamed(deps: JobsDeps, named: string): string {
  const start = followLinks(deps.environment.workingFolder)
  const root = followLinks(resolve(start, named))
  if (isAllowed(deps, root)) return root
  throw new CliError('usage', `${printable(root)} cannot be the project`, {
    hint: 'Name this folder or one above it, inside your home, which does not list this one in .musterignore.',
  })
}

function isAllowed(deps: JobsDeps, root: string): boolean {
  const { workingFolder, home } = deps.environment
  const isAbove = pathBelow(root, followLinks(workingFolder)) !== undefined
  return isAbove && pathBelow(root, followLinks(home)) === undefined && canStartIn(deps, root)
}

async function recall(deps: JobsDeps, nearest: string) {
  const choice = await readStoredFile(fileOf(deps, nearest), FORMAT)
  const root = resolve(nearest, choice?.path ?? '')
  return choice && choice.identity === identify(root) && isAllowed(deps, root)
    ? { root, isChosen: choice.isChosen }
    : undefined
}

async function remember(deps: JobsDeps, root: string, isChosen: boolean): Promise<string> {
  const nearest = findNearest(deps)
  await replaceFile(
    fileOf(deps, nearest),
    JSON.stringify({ path: relative(nearest, root), identity: identify(root), isChosen }),
  )
  return root
}

function formatSize({ bytes, fileCount, isPartial }: FolderSize): string {
  return `${isPartial ? 'more than ' : ''}${formatBytes(bytes)} in ${formatCount(fileCount, 'file')}`
}
