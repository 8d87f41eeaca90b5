import { existsSync } from 'node:fs'
import { join, relative } from 'node:path'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { addStoredVariables } from './installed/activation.ts'
import { type FoundEnvironment, listProjectEnvironments } from './installed/find-environment.ts'
import { listRenvLibraries } from './installed/r-library.ts'
import { WITHOUT_RENV } from './r-project.ts'
import { type Choice, listStandIns, type ProjectOnLaptop, type Recipe } from './recipe.ts'

/** Whether a job's software is the target's own, by the label in its record. */
export const isOfMachine = (source: string | undefined) => source?.startsWith('the software of ') === true

/** Returns the environment that a value of --software names on the target, as in `gpubox:/opt/conda`. */
export function parseMachinePrefix(choice: string | undefined, host: string): string | undefined {
  return choice?.startsWith(`${host}:`) ? choice.slice(host.length + 1) : undefined
}

/** Chooses the target's own software. @param prefix - undefined for what a shell there has */
export function useMachine(job: ProjectOnLaptop, recipe: Recipe, prefix: string | undefined): Choice {
  const source = `the software of ${job.laptop.gate.host}${prefix === undefined ? '' : ` in ${prefix}`}`
  if (prefix === undefined) return { source }
  recipe.settings.commands = listStandIns(job, true)
  return { source, existing: { prefix, project: '', variables: {}, folders: [] } }
}

/** Chooses the user's software as it is, for a job on this computer. */
export function useThisComputer(job: ProjectOnLaptop, recipe: Recipe, found: FoundEnvironment | undefined): Choice {
  const { folder, laptop } = job
  const libraries = listRenvLibraries(job)
  if (libraries.length > 0) recipe.files.set('variables.sh', WITHOUT_RENV)
  const R_LIBS = [...libraries, laptop.variables.R_LIBS].filter(Boolean).join(':') || undefined
  const folders = [...listProjectEnvironments(laptop), ...libraries, ...(found ? [found.prefix] : [])]
    .map((path) => followLinks(path))
    .filter((real) => pathBelow(folder, real))
    .map((real) => relative(folder, real))
  const existing = {
    prefix: found?.prefix ?? '',
    project: folder,
    variables: { ...laptop.variables, R_LIBS },
    folders: [...new Set(folders)],
  }
  if (found === undefined) return { existing }
  recipe.summary.push(`Using ${found.label} as it is.`)
  recipe.settings.commands = listStandIns(job, existsSync(join(found.prefix, 'conda-meta')))
  addStoredVariables(job, recipe, found.prefix)
  return { source: found.label, prefix: found.prefix, isInstalled: true, existing }
}
