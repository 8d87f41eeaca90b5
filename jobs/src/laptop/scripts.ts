import { existsSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { followLinks, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { readAdmittedStart } from './gate.ts'
import type { ProjectFiles } from './project-files.ts'

/*
 * The one scan of a job's command. It cannot be complete, so whatever can be observed on the worker is left to the worker.
 */

/** An uploaded script that a command is seen to run. */
export interface Script {
  /** Relative to the project. */
  readonly path: string
  readonly text: string
  /** Whether it consists of shell commands, as a Makefile does too. */
  readonly isShell: boolean
  /** Whether it is only given to `sbatch`, and so runs as a job of its own. */
  readonly isSubmitted?: boolean
}

/** All that the text of a command and its scripts shows. */
export interface CommandScan {
  /** The scripts that the command names, and those that its shell scripts name in turn. */
  readonly scripts: readonly Script[]
  /** The script that the command starts with, as in `./job.sh` or `bash job.sh`. Its #SBATCH lines apply. */
  readonly entry: Script | undefined
  /** The scripts, and the project's modules that they load. */
  readonly sources: readonly Script[]
  /** The command, and then the shell commands of each script, without comments. */
  readonly commands: readonly string[]
  readonly tokens: ReadonlySet<string>
  /** The words of this job's commands that stand where a program's name does. */
  readonly programs: ReadonlySet<string>
}

/** Where a command starts, and what may be read there. */
export interface ScanScope {
  readonly folder: string
  readonly subfolder: string
  readonly files: ProjectFiles
  /** Whether a script outside the upload may be read, if the command itself names it. */
  readonly isAllowed?: (real: string, name: string) => boolean
}

const SHELL_NAME = /\.(sh|bash|zsh|slurm|sbatch|job)$|(^|\/)(GNUm|[Mm])akefile$/
const SHELL_START = /^#!.*\b(ba|da|k|z)?sh\b/
const OTHER_NAME = /\.(py|r|jl|m|pl|smk|nf)$|(^|\/)Snakefile$/i
const IMPLIED: Readonly<Record<string, readonly string[]>> = {
  make: ['GNUmakefile', 'makefile', 'Makefile'],
  snakemake: ['Snakefile', 'workflow/Snakefile'],
}
const INTERPRETER = /^((ba|da|k|z|t?c)?sh|python[\d.]*|Rscript|julia|perl)$/
/** The words of a shell that a program's name follows. */
const BEFORE_PROGRAM = ['if', 'then', 'else', 'do', 'time', 'exec', 'env', 'nice', 'nohup']
/** Also matches inside the JSON of a notebook, and in `python -c`. */
const PYTHON_IMPORT =
  /(?:^|[;"':]|-c)[ \t]{0,80}(?:from +(\.{0,9})([\w.]{0,200}) +)?import\b *(?:\(\s*)?((?:[\w.* ]|,\s{0,80}){1,500})|(?:\s-m\s+|import_module\(["'])([\w.]{1,200})/gm
/** How R, Julia and Snakemake load another file. */
const INCLUDED_FILE = /(?<=\b(?:source\(|include\(|include: |script: )["'])[\w./-]{1,200}/g
const MAX_SCRIPTS = 50
const MAX_MODULES = 300
const MAX_BYTES = 2 ** 19

/** Removes the lines that are comments in most languages. A first line that names the interpreter stays. */
export function withoutComments(text: string): string {
  return text.replaceAll(/^[ \t]*#(?!!).*/gm, '')
}

/** Scans a command. @param scope - undefined if the job gets no files */
export function scanCommand(argv: readonly string[], scope?: ScanScope): CommandScan {
  const { scripts, entry } = scope ? findScripts(scope, argv) : { scripts: [], entry: undefined }
  const commands = [argv.join(' '), ...scripts.map(commandsOf)]
  const isShellCommand = (at: number) => /^-[a-z]*c$/.test(argv[at - 1] ?? '') && argv[0]?.endsWith('sh')
  const own = [
    ...argv.filter((_, at) => isShellCommand(at)),
    ...scripts.filter(({ isSubmitted }) => !isSubmitted).map(commandsOf),
  ]
  const simpleCommands = [argv, ...own.flatMap((text) => text.split(/(?<!\\)\n|[;&|(`]/)).map(splitAtSpaces)]
  return {
    scripts,
    entry,
    sources: scope ? [...scripts, ...findModules(scope, argv, scripts)] : [],
    commands,
    tokens: new Set(commands.flatMap(tokensOf)),
    programs: new Set(simpleCommands.flatMap((tokens) => tokens.find(isProgramName) ?? [])),
  }
}

const tokensOf = (text: string) => text.split(/[\s;&|()<>"'`=]+/)
const splitAtSpaces = (text: string) => text.trim().split(/\s+/)
const isAssignment = (token: string) => /^\w+=/.test(token)
const isProgramName = (token: string) => !isAssignment(token) && !BEFORE_PROGRAM.includes(token)
const commandsOf = ({ text, isShell }: Script) => (isShell ? withoutComments(text) : (/^#!.*/.exec(text)?.[0] ?? ''))

function findScripts(scope: ScanScope, argv: readonly string[]): Pick<CommandScan, 'scripts' | 'entry'> {
  const { folder: root, subfolder, files } = scope
  const scripts = new Map<string, Script>()
  const [program = '', ...args] = argv.slice(argv.findIndex((arg) => !isAssignment(arg)))
  const first = INTERPRETER.test(basename(program)) ? args.find((arg) => !arg.startsWith('-')) : program

  function read(name: string, folder: string, isTyped: boolean): Script | undefined {
    if (name.length > 1000 || name.includes('\0')) return undefined
    const file = resolve(root, folder, name)
    const isAllowed = (real: string) => isTyped && scope.isAllowed?.(real, name) === true
    if (!files.stamps.has(relative(root, file)) && !(isTyped && existsSync(file))) return undefined
    const path = relative(root, followLinks(file))
    const isFirst = isTyped && name === first
    if (scripts.has(path) || (!isFirst && (files.stats.get(path)?.size ?? 0) > MAX_BYTES)) return scripts.get(path)
    const text = readAdmittedStart({ folder: root, paths: files.stats, isAllowed }, path)
    if (text === '' || text.includes('\0')) return undefined
    const isShell = SHELL_NAME.test(path) || SHELL_START.test(text)
    const isScript = isShell || isFirst || OTHER_NAME.test(path) || /^#(!|SBATCH)/.test(text)
    return isScript ? { path, text, isShell, isSubmitted: true } : undefined
  }

  function addLine(tokens: readonly string[], folders: readonly string[], parent?: Script): void {
    const isSubmitted = parent?.isSubmitted === true || tokens.includes('sbatch')
    const names = tokens.flatMap((token) => (Object.hasOwn(IMPLIED, token) ? (IMPLIED[token] ?? []) : token))
    for (const name of new Set(names)) {
      for (const folder of scripts.size < MAX_SCRIPTS ? folders : []) {
        // A leading variable usually stands for the script's own folder.
        const script = read(name.replace(/^\$\{?\w+\}?\//, ''), folder, parent === undefined)
        if (script?.isSubmitted) scripts.set(script.path, { ...script, isSubmitted })
      }
    }
  }

  const entry = first === undefined ? undefined : read(first, subfolder, true)
  if (entry !== undefined) scripts.set(entry.path, { ...entry, isSubmitted: false })
  addLine([...argv, ...argv.flatMap(tokensOf)], [subfolder])
  for (const script of scripts.values()) {
    for (const line of script.isShell ? commandsOf(script).split(/(?<!\\)\n/) : [])
      addLine(tokensOf(line), [subfolder, dirname(script.path)], script)
  }
  return { scripts: [...scripts.values()], entry }
}

/** Lists the project's modules that the command and its scripts load, directly or not. */
function findModules(
  { folder: root, subfolder, files }: ScanScope,
  argv: readonly string[],
  scripts: readonly Script[],
): readonly Script[] {
  const command: Script = { path: join(subfolder, '-'), text: argv.join('\n'), isShell: true }
  const found = new Map([command, ...scripts].map((script) => [script.path, script]))
  const searched = [subfolder, '', 'src', ...scripts.map(({ path }) => dirname(path))]
  for (const { path, text } of found.values()) {
    const folders = [...new Set([dirname(path), ...searched])]
    for (const name of listLoadedFiles(text).flatMap((file) => folders.map((folder) => join(folder, file)))) {
      const isReadable = !files.links.has(name) && (files.stats.get(name)?.size ?? Infinity) <= MAX_BYTES
      if (isReadable && !found.has(name) && found.size < MAX_MODULES)
        found.set(name, {
          path: name,
          text: readAdmittedStart({ folder: root, paths: files.stats }, name),
          isShell: false,
        })
    }
  }
  return [...found.values()].slice(scripts.length + 1)
}

/** Lists what Python code imports, as dotted names. A relative import keeps its leading dots. */
export function listImports(text: string): readonly string[] {
  return text
    .matchAll(PYTHON_IMPORT)
    .take(MAX_MODULES)
    .flatMap(([, dots = '', parent = '', names, run]) =>
      (names ?? run ?? '')
        .split(',')
        .map((entry) => dots + [parent, entry.trim().split(' ')[0]].filter(Boolean).join('.')),
    )
    .toArray()
}

/** Returns the relative paths that a source's imports could stand for. */
function listLoadedFiles(text: string): readonly string[] {
  const modules = listImports(text).flatMap((name) => {
    const levelsUp = Math.max(0, name.search(/[^.]/) - 1)
    return withParents(join('.', name.replaceAll('.', '/'))).map((path) => join('../'.repeat(levelsUp), path))
  })
  const paths = [...new Set(modules)].flatMap((path) => [`${path}.py`, `${path}/__init__.py`, `${path}/__main__.py`])
  return [...paths, ...(text.match(INCLUDED_FILE) ?? [])].slice(0, 10 * MAX_MODULES)
}
