import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { listImports } from '../../laptop/scripts.ts'
import { tableRequirements } from '../python-project.ts'
import { emptyRecipe, type Project, parseTable, type Recipe, readText, stringsOf, tableAt } from '../recipe.ts'
import { NOT_FOR_LINUX, packageName, RENAMED } from '../requirements.ts'
import type { InstalledEnvironment } from './environment.ts'

/** The packages that a project's file lists. Their versions do not count, because hers are what the command would run with. */
export interface Listed {
  /** Each starts with a name of PyPI's or conda's. */
  readonly requirements: readonly string[]
  /** Whether the file also lists packages that have no name there, such as the project itself. */
  readonly hasUnnamed: boolean
}

/** Fills in a recipe from the project's file. */
export type ReadSource = (recipe: Recipe) => unknown

/** An installer is no part of a result, and many environments have none. */
const INSTALLERS = ['python', 'pip', 'setuptools', 'wheel', 'uv']

/** Whether a package only installs others. */
export const isInstaller = (name: string): boolean => INSTALLERS.includes(name)

/** Keeps the requirements that the command imports or runs under their own name. */
export function selectUsed({ scan }: Project, requirements: readonly string[]): readonly string[] {
  const modules = [...scan.commands, ...scan.sources.map(({ text }) => text)].flatMap(listImports)
  const used = new Set([...modules.map((name) => name.replace(/\..*/, '')), ...scan.tokens].map(packageName))
  return requirements.filter((line) => used.has(packageName(line)))
}

/** Reads what a file lists. Locks are slow to parse, so their manifest stands for them. */
export function readListed(project: Project, path: string, read: ReadSource): Listed {
  try {
    const manifest = path.replace(/uv\.lock$/, 'pyproject.toml')
    const lines = manifest.endsWith('.toml') ? listManifest(project, manifest) : listRecipe(read)
    const isNamed = (line: string) => /^\w[\w.-]* *([[<>=!~@;(]|\d|$)/.test(line)
    const isOption = (line: string) => /^--(?!editable)/.test(line)
    // A marker may rule a package out on this computer.
    const requirements = lines.filter((line) => isNamed(line) && !line.includes(';'))
    return { requirements, hasUnnamed: lines.some((line) => !isNamed(line) && !isOption(line)) }
  } catch (error) {
    // The error is reported if the file is used after all.
    if (error instanceof CliError) return { requirements: [], hasUnnamed: true }
    throw error
  }
}

function listManifest(project: Project, path: string): readonly string[] {
  const manifest = parseTable('TOML', readText(project, path), path)
  const tools = [manifest, tableAt(manifest, 'tool', 'pixi'), tableAt(manifest, 'tool', 'poetry')]
  const lines = [
    ...stringsOf(tableAt(manifest, 'project')['dependencies']),
    ...tools.flatMap((tool) =>
      tableRequirements({ ...tableAt(tool, 'dependencies'), ...tableAt(tool, 'pypi-dependencies') }),
    ),
  ]
  // Its dependencies may be dynamic.
  return lines.length > 0 ? lines : ['.']
}

function listRecipe(read: ReadSource): readonly string[] {
  const recipe = emptyRecipe()
  read(recipe)
  // The last attempt has no system libraries of another platform.
  const specs = recipe.settings.condaAttempts.at(-1)?.specs.map((spec) => spec.replace(/^.*::/, '')) ?? []
  return [...recipe.requirements, ...recipe.declared, ...specs]
}

/** Returns the names that an environment must have: those listed, and those of their extras that it does have. */
export function listNames({ requirements }: Listed, { packages }: InstalledEnvironment): readonly string[] {
  const installed = new Map(packages.map((one) => [one.name, one]))
  return requirements.flatMap((line) => {
    const extras = (/\[(.*?)\]/.exec(line)?.[1] ?? '').split(',').map((extra) => packageName(extra.trim()))
    const optional = installed.get(packageName(line))?.extras ?? []
    const present = optional.filter(([extra, name]) => extras.includes(extra) && installed.has(name))
    return [packageName(line), ...present.map(([, name]) => name)]
  })
}

/** Returns the listed packages that are not among the installed ones. */
export function findLacking(
  { requirements }: Listed,
  installed: readonly { readonly name: string }[],
): readonly string[] {
  const names = installed.map(({ name }) => packageName(name))
  const present = new Set([...INSTALLERS, ...names, ...names.flatMap((name) => RENAMED.get(name) ?? [])])
  // Conda's name for it.
  if (present.has('torch')) present.add('pytorch')
  return [...new Set(requirements.map(packageName))].filter((name) => !present.has(name) && !NOT_FOR_LINUX.test(name))
}
