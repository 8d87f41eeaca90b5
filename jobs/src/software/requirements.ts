import { existsSync, statSync } from 'node:fs'
import { posix, relative, resolve, sep } from 'node:path'
import { maySend } from '../laptop/gate.ts'
import { badFile, includeSource, noteRepair, type Project, type Recipe, readOptional, readText } from './recipe.ts'

/** Python packages that exist only on macOS or Windows. */
export const NOT_FOR_LINUX =
  /^(appnope|appscript|applaunchservices|pyobjc(-.*)?|python-app|tensorflow-(metal|deps|intel|directml.*)|mlx-metal|(pypi|py)win32|pywinpty|winpty|wincertstore|win-inet-pton|win32-setctime|windows-curses|pyreadline3?|comtypes|wmi|twisted-iocpsupport|menuinst)$/
/** What `pip freeze` lists in Anaconda or in a distribution's Python, although no index has it. */
export const NOT_IN_AN_INDEX =
  /^(pkg-resources|conda(-(anaconda-.*|build|content-trust|env|index|libmamba-solver|package-handling|repo-cli|token|verify))?|anaconda-.*|navigator-updater|libmambapy|mkl-(fft|random|service)|python-apt)$/
/** The package that a worker gets instead. */
export const RENAMED = new Map([
  ['tensorflow-macos', 'tensorflow'],
  ['sklearn', 'scikit-learn'],
])
const METADATA_FILE =
  /(^|\/)(pyproject\.toml|uv\.toml|setup\.(py|cfg)|[^/]*requirements[^/]*(\/[^/]*)?\.(txt|in))$|\.whl$/
/** Where conda, Poetry and Apple have built or stored a package that `pip freeze` then lists with that path. */
const BUILD_FOLDER = /_\d+\/work(\/|$)|\/(conda-bld|croot|build_artifacts|pypoetry|AppleInternal)\//
const LONG_OPTIONS: Readonly<Record<string, string>> = {
  '-r': '--requirement',
  '-c': '--constraint',
  '-e': '--editable',
  '-i': '--index-url',
  '-f': '--find-links',
}
const MAX_INCLUDES = 100

/** Returns the normalized name of the package in a requirement. */
export function packageName(requirement: string): string {
  return (/^[\w.-]*/.exec(requirement)?.[0] ?? '').toLowerCase().replaceAll(/[-_.]+/g, '-')
}

/** Adds the lines of a requirements file and those that it includes, repaired for Linux. */
export function addRequirements(project: Project, recipe: Recipe, text: string, path: string): void {
  const repairs = new Map<string, string[]>()
  const report: Report = (what, name) => repairs.set(what, [...(repairs.get(what) ?? []), name])
  const included = new Set([`--requirement ${path}`])
  const include = ({ option, value }: Line, from: string, target: string[]) => {
    const next = posix.join(posix.dirname(from), value.replace(/^file:/, '').replaceAll('\\', '/'))
    if (included.has(`${option} ${next}`)) return
    if (included.add(`${option} ${next}`).size > MAX_INCLUDES) throw badFile(`${path} includes too many files`)
    add(readText(project, next), next, option === '--constraint' ? recipe.constraints : target)
  }
  const add = (content: string, from: string, target: string[]) => {
    for (const line of splitLines(content)) {
      if (/^--(requirement|constraint)$/.test(line.option) && !/^https?:/.test(line.value)) include(line, from, target)
      else target.push(...repairLine(project, recipe, line, report))
    }
  }
  add(text, path, recipe.requirements)
  for (const [what, names] of repairs) noteRepair(recipe, what, names)
  addTorchIndex(recipe)
}

/** Has one package index for each of PyTorch's builds. */
export const TORCH_INDEXES = 'https://download.pytorch.org/whl'

/** `pip freeze` lists PyTorch's special builds, but not the index that they came from. */
function addTorchIndex({ requirements, notes }: Recipe): void {
  const text = requirements.join('\n')
  const build = /^torch\w*==[\d.]+\+(cpu|cu\d+|rocm[\d.]+)/m.exec(text)?.[1]
  if (build === undefined || /^--(.*index|find-links)/m.test(text)) return
  requirements.push(`--extra-index-url ${TORCH_INDEXES}/${build}`)
  notes.push(`Adding PyTorch's index, which has the +${build} builds.`)
}

type Report = (what: string, name: string) => void

interface Line {
  /** In its long form; empty for a plain requirement. */
  readonly option: string
  readonly value: string
}

function splitLines(text: string): readonly Line[] {
  const lines = text
    .replaceAll(/(^|[ \t])#.*/gm, '')
    .replaceAll('\\\n', ' ')
    .split('\n')
  return lines.flatMap((line) => {
    const [, option = '', value = ''] = /^(--[\w-]+|-\w)?[ =]*(.*)$/s.exec(line.trim()) ?? []
    return option + value === '' ? [] : [{ option: LONG_OPTIONS[option] ?? option, value }]
  })
}

function repairLine(project: Project, recipe: Recipe, { option, value }: Line, report: Report): readonly string[] {
  // Naming the default index would bypass the mirror.
  if (option.endsWith('index-url') && /^https?:\/\/pypi\.(python\.)?org\//.test(value)) return []
  const isRemote = /\b(?!file:)[a-z]+:\/\/|git\+|\$\{/.test(value)
  // `pip freeze` lists her own editable project by the commit that she has pushed.
  const egg = option === '--editable' && isRemote ? /#egg=([\w.-]+)$/.exec(value)?.[1] : undefined
  if (egg !== undefined && isOwnProject(project, egg)) {
    report('Using this folder instead of its repository', egg)
    return repairPath(project, recipe, { option, value: project.folder }, report)
  }
  // An editable checkout would be inside the shared environment.
  if (option === '--editable' && isRemote) return [value]
  const isPath = /^[.~/]|^[^;]*([/\\]|file:|\.(whl|tar\.gz|zip)$)/.test(value)
  if (!isRemote && (option === '--editable' || option === '--find-links' || (option === '' && isPath)))
    return repairPath(project, recipe, { option, value }, report)
  return option === '' ? repairPackage(value, report) : [`${option} ${value}`.trim()]
}

function isOwnProject(project: Project, name: string): boolean {
  const texts = ['pyproject.toml', 'setup.cfg', 'setup.py'].map((file) =>
    maySend(project, file) ? readText(project, file) : '',
  )
  return texts.some((text) => packageName(/\bname\s*=\s*["']?([\w.-]+)/.exec(text)?.[1] ?? '') === packageName(name))
}

function repairPackage(requirement: string, report: Report): readonly string[] {
  const name = packageName(requirement)
  const renamed = RENAMED.get(name)
  if (/;.*(platform|os_name)/.test(requirement)) return [requirement]
  if (NOT_FOR_LINUX.test(name)) report('Skipping packages for macOS or Windows', name)
  else if (NOT_IN_AN_INDEX.test(name)) report('Skipping parts of the Python installation', name)
  else if (renamed === undefined) return name === 'python' ? [] : [requirement]
  else {
    report('Replacing packages', `${name} with ${renamed}`)
    return [name === 'sklearn' ? renamed : requirement.replace(/^[\w.-]+/, renamed)]
  }
  return []
}

function repairPath(project: Project, recipe: Recipe, { option, value }: Line, report: Report): readonly string[] {
  const [, name, location = '', suffix = ''] =
    /^(?:([\w.-]+(?:\[.*?\])?)\s*@\s*)?(?:file:(?:\/\/)?)?(.*?)(?:#egg=[\w.-]+)?((?:\[.*\])?(?:\s*;.*)?)$/s.exec(
      value,
    ) ?? []
  const root = resolve(project.folder, recipe.settings.root)
  const target = resolve(root, location.replaceAll('\\', '/').replaceAll('%20', ' '))
  const path = relative(project.folder, target).replaceAll(sep, '/')
  const isBeside = project.paths !== undefined && path.startsWith('..') && existsSync(target)
  if (isUploaded(project, path) || isBeside) {
    if (isBeside) includeSource(project, recipe, target, posix.basename(path))
    else addLocalInputs(project, recipe, path)
    return [
      `${option} ./${relative(root, target).replaceAll(sep, '/')}${/\[.*/.exec(name ?? '') ?? ''}${suffix}`.trim(),
    ]
  }
  // A folder of wheels may be on the cluster.
  if (option === '--find-links') return [`${option} ${value}`]
  // Any other path may be a private package, whose name could belong to a stranger in the index.
  if (name === undefined || existsSync(target) || !BUILD_FOLDER.test(location))
    throw badFile(`The requirement ${value} is not among the uploaded files`, 'Move it into this folder or remove it')
  const repaired = repairPackage(name + suffix, report)
  if (repaired.length > 0) report('Using any version of packages that are listed with a build folder', name)
  return repaired
}

function isUploaded({ paths }: Project, path: string): boolean {
  return paths !== undefined && (path === '' || paths.has(path) || [...paths].some((one) => one.startsWith(`${path}/`)))
}

/** Makes the environment depend on the metadata of the packages below a path, and not on their code. */
export function addLocalInputs(project: Project, recipe: Recipe, path: string): void {
  for (const file of [...(project.paths ?? [])]
    .filter((one) => one.startsWith(path) && METADATA_FILE.test(one) && maySend(project, one))
    .sort()) {
    if (file.endsWith('.whl')) {
      recipe.inputs.push(`${file} ${statSync(resolve(project.folder, file), { throwIfNoEntry: false })?.mtimeMs}`)
      continue
    }
    const text = readOptional(project, file)
    recipe.inputs.push(file, text)
    if (/\.(toml|py|cfg)$/.test(file) && /setuptools[-_]scm|hatch-vcs|source = "scm"/.test(text))
      recipe.settings.needsVersion = project.repository === undefined
  }
}

/** Returns the files for uv. */
export function renderRequirements({
  requirements,
  constraints,
  declared,
}: Recipe): Readonly<Record<string, readonly string[]>> {
  const all = [...requirements, ...declared]
  const indexes = all.filter((line) => /^--(?!editable|requirement|constraint|require-hashes)/.test(line))
  const withLogin = all.filter((line) => /^[^-].*\/\/(?!git@)[^/]+@/.test(line))
  return {
    'requirements.txt': requirements,
    'constraints.txt': constraints,
    'indexes.txt': indexes,
    'probe.txt': [...indexes, ...all.filter((line) => /^\w/.test(line))],
    'replay.txt': [...indexes, ...withLogin],
    'private-urls.txt': withLogin.map((line) => line.replace(/^.*\/\/[^/]+@([^@#\s]+).*$/, '$1')),
  }
}
