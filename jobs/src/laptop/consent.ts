import { existsSync, lstatSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { Type } from 'typebox'
import type { JobsDeps } from '../deps.ts'
import { shortHash, statePath } from './local-state.ts'
import { identify } from './project-state.ts'

/** Something outside the project that a job needs. */
export interface OutsidePath {
  /** With all links resolved. */
  readonly real: string
  /** Why it is needed, such as "data links to it". */
  readonly reason: string
}

/**
 * What the user has allowed one project to send from outside itself. The project may be a stranger's, so this is stored
 * elsewhere, and by resolved path.
 */
export interface Consent {
  /** Whether she has allowed this very path, and not only a folder above it. */
  has(real: string): boolean
  /** Whether she has allowed this path, or a folder above it. */
  covers(real: string): boolean
  /** The allowed paths. */
  list(): readonly string[]
  /**
   * Prompts once for all paths that it does not cover yet.
   *
   * @param alternative - a sentence about another way to send them
   * @throws {CliError} not-interactive, declined, usage
   */
  require(paths: readonly OutsidePath[], alternative?: string): Promise<void>
}

const MAX_LISTED = 20

/** Whether a link in the project decides where an absolute path leads. Typing such a path is no consent. */
export function isRedirected(root: string, path: string): boolean {
  const isLink = (one: string) => lstatSync(one, { throwIfNoEntry: false })?.isSymbolicLink() === true
  return withParents(path).some((one) => isLink(one) && pathBelow(root, followLinks(dirname(one))) !== undefined)
}

/** Identifies a folder and its repository, so that consent moves with them, and another clone at the same path has none. */
export function identifyFolder(root: string): string {
  return shortHash([root, join(root, '.git')].map((path) => identify(path)))
}

/** The real paths that the user has allowed. */
const FORMAT = storedFormat('jobs/consent', Type.Array(Type.String()), {
  recovery: 'Move it out of the folder. Muster then asks again.',
})

/** Loads a project's consent. @param allow - the values of --allow, which are added @throws {CliError} usage */
export async function openConsent(deps: JobsDeps, root: string, allow: readonly string[]): Promise<Consent> {
  const { terminal, signal } = deps
  const file = statePath(deps, `${identifyFolder(root)}.allowed`)
  const allowed = new Set(await readStoredFile(file, FORMAT))
  const covers = (real: string) => withParents(real).some((path) => allowed.has(path))
  async function add(paths: readonly string[]): Promise<void> {
    if (paths.every((path) => allowed.has(path))) return
    for (const path of paths) allowed.add(path)
    await replaceFile(file, JSON.stringify([...allowed]))
  }

  await add(allow.map((text) => resolveNamed(deps, root, text, '--allow')))

  return {
    has: (real) => allowed.has(real),
    covers,
    list: () => [...allowed],
    async require(paths, alternative = '') {
      const needed = summarize(paths.filter(({ real }) => !covers(real)))
      if (needed.length === 0) return
      for (const path of needed) refuseHome(deps, path)
      const lines = needed.map(({ real, reason }) => printable(`${real} (${reason})`))
      const otherwise =
        'If the job does not need one, uninstall that package, or list the link or the relative path in .musterignore.'
      if (!terminal.isInteractive) {
        const options = needed.map(({ real }) => `--allow ${quoteForDisplay(printable(real))}`).join(' ')
        throw new CliError('not-interactive', `The job needs files from outside the project: ${lines.join(', ')}`, {
          hint: `To send them, add this once: ${options}. ${alternative}${otherwise}`,
        })
      }
      terminal.report(['The job needs files from outside the project:', ...lines].join('\n  '), { outside: needed })
      if (!(await terminal.confirm("Send them with this project's jobs, now and later?", signal)))
        throw new CliError('declined', 'No job was started', { hint: otherwise })
      await add(needed.map(({ real }) => real))
    },
  }
}

/** Where outside a project the user lets its jobs' results be written. This is separate from sending. */
export interface WriteConsent {
  covers(real: string): boolean
  add(reals: readonly string[]): Promise<void>
}

/** Loads that consent. @param allow - the values of --allow-write, which are added @throws {CliError} usage */
export async function openWriteConsent(deps: JobsDeps, root: string, allow: readonly string[]): Promise<WriteConsent> {
  const file = statePath(deps, `${identifyFolder(root)}.writable`)
  const allowed = new Set(await readStoredFile(file, FORMAT))
  async function add(reals: readonly string[]): Promise<void> {
    if (reals.every((real) => allowed.has(real))) return
    for (const real of reals) allowed.add(real)
    await replaceFile(file, JSON.stringify([...allowed]))
  }
  await add(allow.map((text) => resolveNamed(deps, root, text, '--allow-write')))
  return { covers: (real) => withParents(real).some((path) => allowed.has(path)), add }
}

function refuseHome({ environment }: JobsDeps, { real, reason }: OutsidePath): void {
  if (pathBelow(real, followLinks(environment.home)) === undefined) return
  throw new CliError('usage', printable(`${real} (${reason}) contains your whole home, which is never copied`), {
    hint: 'Use only the folder that the job needs. If this is a link, remove it or list it in .musterignore.',
  })
}

/** Returns the real path that an option names. */
function resolveNamed(deps: JobsDeps, root: string, text: string, option: string): string {
  const path = resolve(deps.environment.workingFolder, text)
  const real = followLinks(path)
  refuseHome(deps, { real, reason: `in ${option}` })
  if (!existsSync(path))
    throw new CliError('usage', `${printable(path)} does not exist`, { hint: `Check the value of ${option}.` })
  if (isRedirected(root, path) && pathBelow(root, real) === undefined) {
    throw new CliError('usage', printable(`${path} is a link of this project's, which leads to ${real}`), {
      hint: `If the job should have that, give ${option} the path that it leads to.`,
    })
  }
  return real
}

/** Replaces many paths in one folder by that folder, so that the user can read what she allows. */
function summarize(paths: readonly OutsidePath[]): readonly OutsidePath[] {
  const distinct = [...new Map(paths.map((path) => [path.real, path])).values()]
  return [...Map.groupBy(distinct, ({ real }) => dirname(real))].flatMap(([folder, members]) =>
    members.length > MAX_LISTED ? { real: folder, reason: `the job needs ${members.length} of its files` } : members,
  )
}
