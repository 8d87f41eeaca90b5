import { existsSync, statSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import type { Environment } from '@muster/runtime/workstation/environment.ts'
import { followLinks, pathBelow, readStart, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { IGNORE_FILE, readIgnoreRules } from './project-files.ts'

const PROJECT_FILES = [
  IGNORE_FILE,
  ...['pyproject.toml', 'setup.py', 'setup.cfg', 'requirements.txt', 'Pipfile'],
  ...['environment.yml', 'environment.yaml', 'pixi.toml', 'renv.lock', 'DESCRIPTION', 'Project.toml'],
]
/** A stray project file in one of these must not make all of it a project. */
const GENERAL_FOLDERS = ['Desktop', 'Documents', 'Downloads']

type Location = Pick<Environment, 'workingFolder' | 'home'>

/** Lists the working folder and those above it that could be its project, nearest first. They end at git's top. */
export function listCandidateRoots({ workingFolder, home }: Location): readonly string[] {
  const [start, realHome] = [followLinks(workingFolder), followLinks(home)]
  const candidates = [start]
  for (const folder of withParents(start).slice(1)) {
    if (existsSync(join(candidates.at(-1) ?? start, '.git'))) break
    const isGeneral = dirname(folder) === realHome && GENERAL_FOLDERS.includes(basename(folder))
    // Anybody can put a project file into a folder such as /tmp.
    const stats = statSync(folder, { throwIfNoEntry: false })
    const isShared = stats === undefined || stats.uid !== process.getuid?.() || (stats.mode & 0o1000) !== 0
    if (isGeneral || isShared || pathBelow(folder, realHome) !== undefined) break
    candidates.push(folder)
  }
  return candidates
}

/** Returns the top of the working folder's git repository, unless that is the home. */
export function findRepositoryTop(location: Location): string | undefined {
  return listCandidateRoots(location).find((folder) => existsSync(join(folder, '.git')))
}

/** Whether a folder has a file that marks a project. */
export function hasProjectFile(folder: string): boolean {
  return PROJECT_FILES.some((name) => existsSync(join(folder, name)))
}

/** Returns the real path of the nearest folder with a project file, or else git's top, or else the working folder. */
export function findProjectRoot(location: Location): string {
  const start = followLinks(location.workingFolder)
  const candidates = listCandidateRoots(location)
  const root =
    // The members of a workspace share its lock and its environment.
    candidates.find((folder) => /^\[tool\.uv\.workspace\]/m.test(readStart(join(folder, 'pyproject.toml')))) ??
    candidates.find((folder) => hasProjectFile(folder) || existsSync(join(folder, '.git'))) ??
    start
  return root !== start && readIgnoreRules(root).ignores(`${relative(root, start)}/`) ? start : root
}
