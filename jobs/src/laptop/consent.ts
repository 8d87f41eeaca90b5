import { existsSync, lstatSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import { type Decisions, identifyFolder, PATHS_FORMAT, type Topic } from './decisions.ts'
import { type Lack, optionsFor } from './lacks.ts'
import { statePath } from './local-state.ts'

/** Something outside the project that a job needs. */
export interface OutsidePath {
  /** With all links resolved. */
  readonly real: string
  /** Why it is needed, such as "data links to it". */
  readonly reason: string
}

/** What the user has allowed one project to send from outside itself, by resolved path. */
export interface Consent {
  /** Whether she has allowed this very path, and not only a folder above it. */
  has(real: string): boolean
  /** Her answer for this path, or else for the nearest folder above it that has one. */
  decisionFor(real: string): boolean | undefined
  /** The allowed paths. */
  list(): readonly string[]
  /** Returns the paths that she has allowed, and asks about those without an answer. @throws {CliError} usage */
  request<Path extends OutsidePath>(paths: readonly Path[], advice?: string): readonly Path[]
  /** The same for paths that the job cannot start without, so that an earlier no does not count. */
  require<Path extends OutsidePath>(paths: readonly Path[]): readonly Path[]
}

/** The options that answer questions before they are asked. */
export type DecisionFlags = Partial<
  Readonly<Record<'allow' | 'allowWrite' | 'copySecret' | 'env' | 'secret' | 'without', readonly string[]>>
>

const MAX_LISTED = 20
const IF_UNNEEDED = 'If the job can do without a package or --data, uninstall it or leave it out.'

/** Whether a link in the project decides where an absolute path leads. Typing such a path is no consent. */
export function isRedirected(root: string, path: string): boolean {
  const isLink = (one: string) => lstatSync(one, { throwIfNoEntry: false })?.isSymbolicLink() === true
  return withParents(path).some((one) => isLink(one) && pathBelow(root, followLinks(dirname(one))) !== undefined)
}

/** Returns the answers that options give. A no comes first, so that a yes can exempt a part of its folder. @throws {CliError} usage */
export function readDecisionFlags(
  deps: JobsDeps,
  root: string,
  flags: DecisionFlags,
): readonly (readonly [Topic, boolean])[] {
  const { allow = [], allowWrite = [], copySecret = [], env = [], secret = [], without = [] } = flags
  const realOf = (text: string) => followLinks(resolve(followLinks(deps.environment.workingFolder), text))
  const topicsOf = (name: string, ...kinds: readonly Topic[0][]) => kinds.map((kind): Topic => [kind, name])
  const no = without.flatMap((text) => [
    ...topicsOf(realOf(text), 'outside', 'private', 'credential'),
    ...(/^\w+$/.test(text) ? topicsOf(text, 'variable') : []),
  ])
  const yes = [
    ...allow.flatMap((text) => topicsOf(resolveNamed(deps, root, text, '--allow'), 'outside', 'private')),
    ...allowWrite.flatMap((text) => topicsOf(resolveNamed(deps, root, text, '--allow-write'), 'outside')),
    ...copySecret.flatMap((text) => topicsOf(realOf(text), 'private', 'credential')),
    // A typed value is for one job, and allows nothing of the shell's.
    ...[...env, ...secret].filter((text) => /^\w+$/.test(text)).flatMap((name) => topicsOf(name, 'variable')),
  ]
  const both = yes.find(([kind, name]) => no.some((other) => other[0] === kind && other[1] === name))
  if (both !== undefined) {
    throw new CliError('usage', printable(`The options both send ${both[1]} and leave it out`), {
      hint: 'Remove --without, or the other option.',
    })
  }
  return [...no.map((topic) => [topic, false] as const), ...yes.map((topic) => [topic, true] as const)]
}

/** Returns a project's consent. @param report - receives the open questions */
export function createConsent(deps: JobsDeps, decisions: Decisions, report: (lack: Lack) => void): Consent {
  const decisionFor = (real: string) =>
    withParents(real)
      .map((path) => decisions.get(['outside', path]))
      .find((decision) => decision !== undefined)

  function reportLacks(paths: readonly OutsidePath[], details: Partial<Lack>): void {
    for (const { real, reason } of summarize(paths)) {
      refuseHome(deps, { real, reason })
      report({
        ...optionsFor('--allow', real),
        reason: `outside the project: ${reason}`,
        decide: (isYes) => decisions.record([[['outside', real], isYes]]),
        ...details,
      })
    }
  }

  return {
    has: (real) => decisions.get(['outside', real]) === true,
    decisionFor,
    list: () => decisions.listAllowed('outside'),
    request(paths, advice) {
      reportLacks(
        paths.filter(({ real }) => decisionFor(real) === undefined),
        { advice },
      )
      return paths.filter(({ real }) => decisionFor(real))
    },
    require(paths) {
      reportLacks(
        paths.filter(({ real }) => !decisionFor(real)),
        { no: undefined, advice: IF_UNNEEDED },
      )
      return paths.filter(({ real }) => decisionFor(real))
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
  const allowed = new Set(await readStoredFile(file, PATHS_FORMAT))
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
