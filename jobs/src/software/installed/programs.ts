import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { readPythonName } from '../../laptop/gate.ts'
import type { ProjectOnLaptop, Recipe } from '../recipe.ts'
import { packageName } from '../requirements.ts'
import { selectsSiteSoftware } from './choose.ts'
import { findOnPath } from './find-environment.ts'

/** What every job has, or installs on first use. */
const ALWAYS_THERE = /^(python[\d.]*|micromamba|uv|pixi|git)$/
const MAX_PROGRAMS = 200

/**
 * Lists the programs of this computer that the command starts, and that the job's software is known not to have.
 *
 * @param prefix - the user's environment, if the job gets it
 */
export function listUnprovided(
  project: ProjectOnLaptop,
  recipe: Recipe,
  prefix: string | undefined,
): readonly string[] {
  const { laptop, scan } = project
  const { commands, condaAttempts, pythons, platform, versions } = recipe.settings
  // Only conda knows which programs come with the packages of a file.
  const isFromCondaFile = recipe.files.has('pixi.toml') || (platform === '' && commands.includes('conda'))
  if (isFromCondaFile || (prefix === undefined && selectsSiteSoftware(project))) return []
  const hasR = 'r-base' in versions || condaAttempts.some(({ specs }) => specs.includes('r-base'))
  const packages = [...recipe.requirements, ...recipe.declared, ...recipe.settings.packages.map(({ name }) => name)]
  const provided = new Set([...commands, ...(hasR ? ['R', 'Rscript'] : []), ...packages.map(packageName)])
  return [...scan.programs]
    .filter((name) => /^\w[\w.+-]{0,60}$/.test(name) && !ALWAYS_THERE.test(name) && !provided.has(name))
    .slice(0, MAX_PROGRAMS)
    .filter((name) => {
      const path = findOnPath(laptop, name)
      if (path === undefined || (prefix !== undefined && existsSync(join(prefix, 'bin', name)))) return false
      return pythons.length === 0 || readPythonName(path) === ''
    })
}
