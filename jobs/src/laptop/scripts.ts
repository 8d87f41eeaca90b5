import { dirname, join, relative, resolve } from 'node:path'
import { followLinks, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { readAdmittedStart } from './gate.ts'
import type { ProjectFiles } from './project-files.ts'

/** An uploaded script that a command is seen to run. */
export interface Script {
  /** Relative to the project. */
  readonly path: string
  readonly text: string
  /** Whether it consists of shell commands, as a Makefile does too. */
  readonly isShell: boolean
}

const SHELL_NAME = /\.(sh|bash|zsh|slurm|sbatch|job)$|(^|\/)(GNUm|[Mm])akefile$/
const SHELL_START = /^#!.*\b(ba|da|k|z)?sh\b/
const OTHER_NAME = /\.(py|r|jl|m|pl|smk|nf)$|(^|\/)Snakefile$/i
const IMPLIED: Readonly<Record<string, readonly string[]>> = {
  make: ['GNUmakefile', 'makefile', 'Makefile'],
  snakemake: ['Snakefile', 'workflow/Snakefile'],
}
const PYTHON_IMPORT =
  /\b(?:from (\.{0,9})([\w.]{0,200}) )?import (?:\(\s*)?((?:[\w.* ]|,\s{0,80}){1,500})|\s-m\s([\w.]{1,200})/g
/** How R, Julia and Snakemake load another file. */
const INCLUDED_FILE = /(?<=\b(?:source\(|include\(|include: |script: )["'])[\w./-]{1,200}/g
const MAX_SCRIPTS = 50
const MAX_MODULES = 300
const MAX_BYTES = 2 ** 19

/** Removes the lines that are comments in most languages. A first line that names the interpreter stays. */
export function withoutComments(text: string): string {
  return text.replaceAll(/^[ \t]*#(?!!).*/gm, '')
}

/** Lists the scripts that a command names, and those that its shell scripts name in turn. */
export function findScripts(root: string, subfolder: string, files: ProjectFiles, argv: readonly string[]): Script[] {
  const scripts = new Map<string, Script>()
  const tokensOf = (text: string) => withoutComments(text).split(/[\s;&|()<>"'`=]+/)
  function add(token: string, folder: string): void {
    if (token.length > 1000 || token.includes('\0') || !files.stamps.has(relative(root, resolve(root, folder, token))))
      return
    const path = relative(root, followLinks(resolve(root, folder, token)))
    if (scripts.has(path) || scripts.size >= MAX_SCRIPTS || (files.stats.get(path)?.size ?? Infinity) > MAX_BYTES)
      return
    const text = readAdmittedStart({ folder: root, paths: files.stats }, path)
    const isShell = SHELL_NAME.test(path) || SHELL_START.test(text)
    if (isShell || OTHER_NAME.test(path) || text.startsWith('#!')) scripts.set(path, { path, text, isShell })
  }
  function addAll(tokens: readonly string[], folders: readonly string[]): void {
    const names = tokens.flatMap((token) => (Object.hasOwn(IMPLIED, token) ? (IMPLIED[token] ?? []) : token))
    // A leading variable usually stands for the script's own folder.
    for (const name of new Set(names)) for (const folder of folders) add(name.replace(/^\$\{?\w+\}?\//, ''), folder)
  }
  addAll([...argv, ...argv.flatMap(tokensOf)], [subfolder])
  for (const { path, text, isShell } of scripts.values())
    if (isShell) addAll(tokensOf(text), [subfolder, dirname(path)])
  return [...scripts.values()]
}

/** Lists the project's modules that the command and its scripts load, directly or not. */
export function findModules(
  root: string,
  subfolder: string,
  files: ProjectFiles,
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

/** Returns the relative paths that a source's imports could stand for. */
function listLoadedFiles(text: string): readonly string[] {
  const modules = text
    .matchAll(PYTHON_IMPORT)
    .take(MAX_MODULES)
    .flatMap(([, dots = '', parent = '', names, run]) =>
      (names ?? run ?? '').split(',').flatMap((entry) => {
        const name = `${parent}.${entry.trim().split(' ')[0]}`.replaceAll('.', '/')
        return withParents(join('.', name)).map((path) => join('../'.repeat(Math.max(0, dots.length - 1)), path))
      }),
    )
  const paths = [...new Set(modules)].flatMap((path) => [`${path}.py`, `${path}/__init__.py`, `${path}/__main__.py`])
  return [...paths, ...(text.match(INCLUDED_FILE) ?? [])].slice(0, 10 * MAX_MODULES)
}
