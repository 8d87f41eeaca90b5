import { existsSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow, pathsIn, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { LOCALHOST } from '../cluster/local-connection.ts'
import type { JobsDeps } from '../deps.ts'
import type { OutsidePath } from '../laptop/consent.ts'
import type { UploadGate } from '../laptop/gate.ts'
import { IGNORE_FILE, isEnvironment, readIgnoreFile, readIgnoreRules } from '../laptop/project-files.ts'
import { type CommandScan, listImports, type Script, withoutComments } from '../laptop/scripts.ts'
import { patternsOf, searchFiles } from '../laptop/search-files.ts'
import { type Attachment, type JobInput, pathInJob } from './data.ts'

/** Folders that a worker has its own version of, or that are mounted on both sides. /dev/shm has users' files. */
const ON_WORKERS = /^\/(dev(?!\/shm\/)|proc|sys|etc|usr|s?bin|lib\d*|opt|nix|cvmfs|eos|afs)(\/|$)/
const OUTPUT_OPTION = /^(-o|--?(out|save|log|dest|result)[\w-]*)(=|$)/
const ASSIGNMENT = /^(?:-*[\w.+-]+=)?/
/** A string, or a part of one between slashes. */
const QUOTED_NAME = /(?<=["'/])[^"'/\n]{1,255}(?=["'/])/g
const HOME = /^(~|\$HOME|\$\{HOME\})/
const ABSOLUTE_PATH =
  /(?<=["'])(?:~|\$HOME|\$\{HOME\})?\/[^\n"'\0]{2,500}(?=["'])|(?<=[\s"'=(<:])(?:~|\$HOME|\$\{HOME\})?\/[^\s"'`;,|&<>):\0]{2,500}/g
/** The part of a pattern or a template from the name with its first gap on. */
const FROM_GAP = /[^/]*[*?[{$%].*/

/** What a script needs to compute a path above its own folder. */
const GOES_UP = /(?<!\.)\.\.(?![.\w])|\bparents?\b|\bpardir\b|dirname|show-toplevel|\bhere\(/
const SYSTEM_PATH = /(?<![\w.})])\/(usr|s?bin|etc|dev|opt|proc|tmp|var)\/[^\s"']*/g

const isInEnvironment = (path: string) => withParents(path).some(isEnvironment)

/** Whether a link's target is something of this computer's that a job would miss. */
export function isLocalTarget(real: string): boolean {
  return existsSync(real) && !ON_WORKERS.test(real) && !isInEnvironment(real)
}

/** Lists what a job needs from outside its project: the targets of links, and the paths in its command and scripts. */
export function findOutsidePaths(
  input: JobInput,
  argv: readonly string[],
  scripts: readonly Script[],
  home: string,
): readonly Attachment[] {
  const { folder: root, subfolder, files } = input
  const start = join(root, subfolder)
  const linked = files.outsideLinks
    .map((name): Attachment => ({ name, real: followLinks(join(root, name)), reason: `${name} links to it` }))
    .filter(({ real }) => isLocalTarget(real))

  const attach = (path: string, reason: string) => toAttachment(input, home, path, reason)
  const named = argv.flatMap((arg) => [arg.replace(ASSIGNMENT, ''), ...findRelativePaths(arg)])
  const inScripts = scripts.flatMap(({ path, text }) =>
    findRelativePaths(withoutComments(text)).flatMap((found) => {
      const candidates = [resolve(start, found), resolve(root, dirname(path), found)]
      return attach(candidates.find(existsSync) ?? root, `${path} names it`)
    }),
  )
  return [...linked, ...named.flatMap((text) => attach(resolve(start, text), 'the command names it')), ...inScripts]
}

/** Empty unless the path is something outside the project that the job would lack. */
function toAttachment(input: JobInput, home: string, path: string, reason: string): readonly Attachment[] {
  const root = input.folder
  if (path.includes('\0') || !existsSync(path) || pathBelow(root, path) !== undefined) return []
  const real = followLinks(path)
  // Such as the ".." or the "/tmp" that is no input.
  const isGeneral = [root, home].some((inner) => pathBelow(real, inner) !== undefined) || statSync(real).mode & 0o1000
  const isIgnored = isListedAbove(root, path)
  if (isGeneral || isIgnored || isInEnvironment(path) || !isLocalTarget(real) || dirname(real) === '/') return []
  return pathBelow(root, real) === undefined && pathInJob(input, path) === undefined
    ? [{ name: relative(root, path), real, reason }]
    : []
}

/** What may lead a job to a path by its absolute name. */
export interface AbsoluteUses {
  readonly scan: CommandScan
  /** The values of --allow. */
  readonly allow?: readonly string[] | undefined
  /** What it gets already. */
  readonly known: readonly OutsidePath[]
}

/**
 * Lists the paths in her home that a job's scripts name, and the allowed ones that it is seen to use. An allowed folder
 * is not sent whole if the job needs only a part of it.
 */
export async function findAbsolutePaths(
  deps: JobsDeps,
  { host, consent }: UploadGate,
  input: JobInput,
  { scan, allow = [], known }: AbsoluteUses,
): Promise<readonly Attachment[]> {
  // There, an absolute path leads to the original.
  if (host === LOCALHOST) return []
  const home = followLinks(deps.environment.home)
  const named = [{ path: 'the command', text: scan.commands[0] ?? '' }, ...scan.sources].flatMap(({ path, text }) =>
    [...new Set(withoutComments(text).match(ABSOLUTE_PATH))]
      .map((found) => resolve(found.replace(HOME, () => home).replace(FROM_GAP, '')))
      .filter((found) => /^[^.]/.test(pathBelow(home, found) ?? '') || consent.decisionFor(found))
      .flatMap((found) => toAttachment(input, home, found, `${path} names it`))
      .filter(({ real }) => !known.some((one) => pathBelow(one.real, real) !== undefined)),
  )
  const used = [...[...known, ...named].map(({ real }) => real), ...input.readOnly]
  const allowed = consent
    .list()
    .filter((real) => !used.some((one) => (pathBelow(real, one) ?? pathBelow(one, real)) !== undefined))
    .flatMap((real) => toAttachment(input, home, real, 'you have allowed it'))
    .map((one) => ({ one, patterns: Object.values(patternsOf(one.real, home)) }))
  if (allowed.length === 0) return named
  const found = await searchFiles(
    deps,
    input,
    allowed.flatMap(({ patterns }) => patterns),
  )
  const typed = allow.map((text) => followLinks(resolve(input.folder, input.subfolder, text)))
  const needed = allowed.filter(
    ({ one: { real }, patterns }) =>
      typed.includes(real) || patterns.some((pattern) => found.has(pattern)) || isBuiltFromHome(scan.sources, real),
  )
  return [...named, ...needed.map(({ one }) => one)]
}

/** Whether a script seems to compute a path from the home's, as in `Path.home() / "lab" / "tools"`. */
export function isBuiltFromHome(scripts: readonly Script[], path: string): boolean {
  const isUsing = (line: string) =>
    /home\(\)|HOME|expanduser/.test(line) && line.match(QUOTED_NAME)?.includes(basename(path))
  return scripts.some(({ text }) => text.split('\n').some(isUsing))
}

/**
 * Lists the entries of the folders above a project whose names its scripts quote or import, and that the project itself
 * lacks. This is all that the text shows of a computed path, such as `HERE.parent / "data"` or `file.path("..", "data")`.
 *
 * @param folders - nearest first
 */
export function findQuotedNeighbors(
  input: JobInput,
  scripts: readonly Script[],
  folders: readonly string[],
): readonly Attachment[] {
  const { folder: root, subfolder } = input
  const texts = scripts.map(({ path, text }) => ({ path, text: withoutComments(text).replaceAll(SYSTEM_PATH, '') }))
  if (!texts.some(({ text }) => GOES_UP.test(text))) return []
  const users = new Map(
    texts.flatMap(({ path, text }) => {
      const modules = listImports(text).map((name) => name.replace(/\..*/, ''))
      const names = [...(text.match(QUOTED_NAME) ?? []), ...modules.flatMap((name) => [name, `${name}.py`])]
      return names.map((name) => [name, path] as const)
    }),
  )
  const isInProject = (name: string) => ['', subfolder].some((inner) => existsSync(join(root, inner, name)))
  const neverCopied = readIgnoreRules()
  return folders.flatMap(pathsIn).flatMap((path) => {
    const [name, real] = [basename(path), followLinks(path)]
    const user = users.get(name)
    if (user === undefined || pathBelow(real, root) !== undefined || isInProject(name)) return []
    users.delete(name)
    if (neverCopied.ignores(name) || isListedAbove(root, path) || !isLocalTarget(real) || pathInJob(input, path))
      return []
    return { name: relative(root, path), real, reason: `${user} seems to use it` }
  })
}

/** Whether a line of the project's {@link IGNORE_FILE}, such as `../drafts`, covers a path outside it. */
function isListedAbove(root: string, path: string): boolean {
  const lines = readIgnoreFile(root).match(/^(\.\.|\/).*?(?=\r?$)/gm) ?? []
  return lines.some((line) => pathBelow(resolve(root, line), path) !== undefined)
}

/** Finds paths that start with `../`. Of a pattern or a template, only the folders before its first gap count. */
function findRelativePaths(text: string): readonly string[] {
  const paths = text.match(/(?<=^|[\s"'=(<])(?:\.\/)?\.\.\/[^\s"'`;,|&<>)]{1,500}/g) ?? []
  return [...new Set(paths)].slice(0, 1000).map((path) => path.replace(FROM_GAP, ''))
}

/** Replaces each argument that names a path of this computer by the path under which the job finds it. */
export function translateArguments(input: JobInput, argv: readonly string[]): readonly string[] {
  const { folder: root, subfolder } = input
  return argv.map((arg, at) => {
    const [option = ''] = ASSIGNMENT.exec(arg) ?? []
    const text = arg.slice(option.length)
    const local = resolve(root, subfolder, text)
    if ((!isAbsolute(text) && pathBelow(root, local) !== undefined) || text.includes('\0')) return arg
    const inJob = pathInJob(input, local) ?? pathBelow(root, followLinks(local))
    if (inJob === undefined) return arg
    const path = relative(join(root, subfolder), join(root, inJob)) || '.'
    return `${option}${at === 0 || path.startsWith('-') ? './' : ''}${path}${text.endsWith('/') ? '/' : ''}`
  })
}

/** Refuses a command that names a file of the project which is not copied. @throws {CliError} bad-file */
export function requireNamedInputs(input: JobInput, argv: readonly string[]): void {
  const { folder: root, subfolder, files } = input
  for (const [at, arg] of argv.entries()) {
    const path = resolve(root, subfolder, arg.replace(ASSIGNMENT, ''))
    const name = pathBelow(root, path)
    const isOutput = OUTPUT_OPTION.test(arg) || OUTPUT_OPTION.test(argv[at - 1] ?? '') || argv[0] === 'make'
    if (name === undefined || isOutput || (at === 0 && !arg.includes('/')) || !existsSync(path)) continue
    if (!statSync(path).isFile() || isInEnvironment(path) || files.links.has(name)) continue
    if (pathInJob(input, path) !== undefined || pathBelow(root, followLinks(path)) === undefined) continue
    throw new CliError('bad-file', printable(`The command names ${name}, which is not copied to the cluster`), {
      hint: files.withheld.includes(name)
        ? `It may hold a secret. To send it, add ${files.credentials.includes(name) ? '--copy-secret' : '--allow'} FILE.`
        : `Add it with --data, or remove it from ${IGNORE_FILE}. If the job writes it, move the old one away.`,
    })
  }
}
