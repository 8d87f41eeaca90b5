import { existsSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount, formatFirst } from '@muster/protocol/format/count.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { Type } from 'typebox'
import type { JobsDeps } from '../deps.ts'
import { type Decisions, identifyFolder } from './decisions.ts'
import type { Lack } from './lacks.ts'
import { statePath } from './local-state.ts'
import { isLarge, measureFolder, readIgnoreRules } from './project-files.ts'
import { findProjectRoot, findRepositoryTop, hasProjectFile, listCandidateRoots } from './project-root.ts'
import { identify } from './project-state.ts'
import { tracksFiles } from './repository.ts'

const Choice = Type.Object({
  /** Relative to the nearest project. */
  path: Type.String(),
  /** Of the chosen folder. If the nearest project has moved, the same path leads to another one. */
  identity: Type.Optional(Type.String()),
  /** False for what 0.5.0 has taken without asking, which does not count. */
  isChosen: Type.Boolean(),
})
const FORMAT = storedFormat('jobs/project-choice', Choice, {
  recovery: 'Move it out of the folder. Muster then asks again.',
})

const fileOf = (deps: JobsDeps, nearest: string) => statePath(deps, `${identifyFolder(nearest)}.root`)

/**
 * Returns the folder that a job gets a copy of: the nearest project, unless the user has chosen another.
 *
 * @param named - the value of --project, which is remembered
 * @throws {CliError} usage
 */
export async function chooseProject(deps: JobsDeps, named: string | undefined) {
  if (named !== undefined) return { root: await remember(deps, checkNamed(deps, named)), isChosen: true }
  const nearest = findNearest(deps)
  const chosen = await recall(deps, nearest)
  return { root: chosen ?? nearest, isChosen: chosen !== undefined }
}

/** Returns the nearest folder that can be a project, and contains this one and these real paths. */
export function findFolderAbove(deps: JobsDeps, root: string, paths: readonly string[]): string | undefined {
  if (paths.length === 0) return undefined
  return listCandidateRoots(deps.environment).find(
    (folder) => [root, ...paths].every((path) => pathBelow(folder, path) !== undefined) && canStartIn(deps, folder),
  )
}

/**
 * Offers a folder above the project as the project, in place of the paths in it that a job seems to use. Undefined unless
 * it is small, and git shows that the two belong together.
 */
export function proposeFolderAbove(
  deps: JobsDeps,
  { root, decisions }: { readonly root: string; readonly decisions: Decisions },
  folder: string,
  paths: readonly string[],
): Lack | undefined {
  const top = findRepositoryTop(deps.environment)
  const size = top !== undefined && tracksFiles(deps.environment, top, root) ? measureFolder(folder) : undefined
  if (size === undefined || isLarge(size)) return undefined
  const start = followLinks(deps.environment.workingFolder)
  const used = formatFirst(
    paths.map((path) => relative(start, path)),
    3,
  )
  const value = quoteForDisplay(relative(start, folder))
  return {
    name: folder,
    reason: `the folder above, ${formatBytes(size.bytes)} in ${formatCount(size.fileCount, 'file')}: the job seems to use ${used}`,
    yes: `--project ${value}`,
    no: `--without ${value}`,
    async decide(isYes) {
      await (isYes ? remember(deps, folder) : decisions.record([[['outside', folder], false]]))
    },
  }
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

async function recall(deps: JobsDeps, nearest: string): Promise<string | undefined> {
  const choice = await readStoredFile(fileOf(deps, nearest), FORMAT)
  const root = resolve(nearest, choice?.path ?? '')
  return choice?.isChosen && choice.identity === identify(root) && isAllowed(deps, root) ? root : undefined
}

async function remember(deps: JobsDeps, root: string): Promise<string> {
  const nearest = findNearest(deps)
  const choice = { path: relative(nearest, root), identity: identify(root), isChosen: true }
  await replaceFile(fileOf(deps, nearest), JSON.stringify(choice))
  return root
}
