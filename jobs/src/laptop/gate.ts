import { createHash } from 'node:crypto'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import {
  followLinks,
  ifAccessible,
  pathBelow,
  readStart,
  withParents,
} from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import {
  type Consent,
  createConsent,
  type DecisionFlags,
  isRedirected,
  openWriteConsent,
  readDecisionFlags,
  type WriteConsent,
} from './consent.ts'
import { openCredentialFinder } from './credential-files.ts'
import { type Decisions, openDecisions } from './decisions.ts'
import { openGitView } from './git-ignored.ts'
import type { Lack } from './lacks.ts'
import { type ListOptions, listProjectFiles, type ProjectFiles, readIgnoreRules } from './project-files.ts'
import { screenFiles } from './screen-files.ts'

/*
 * Everything that a job takes from this computer's files passes this module, and its variables pass variables.ts. The code
 * that plans a job cannot read either by itself: tests/architecture.test.ts enforces that.
 *
 * A file's content may be sent only if `listProjectFiles` lists it, which follows no link and leaves out all that may be
 * a secret until the user has said yes. The folders that it may list are the project, what she has named or consented to,
 * those of her packages, and the system's shared libraries.
 */

/** The rules for everything that leaves this computer with one job. */
export interface UploadGate {
  readonly host: string
  /** The real path of the project. */
  readonly root: string
  readonly consent: Consent
  readonly writeConsent: WriteConsent
  readonly decisions: Decisions
  /** The open questions about all that has been left out so far. */
  readonly lacks: readonly Lack[]
  /** Lists what may be sent of a folder. @param written - see `readWritten` @throws {CliError} bad-file */
  list(folder: string, options?: ListOptions, written?: ReadonlyMap<string, string>): ProjectFiles
  /** Whether a text that is in no file, such as an earlier version of one, must stay here. */
  isCredential(text: string): boolean
  /**
   * Returns a test for whether a real path may be sent on behalf of a file that the user has named. That holds for what
   * an upload of the file's own folder would include. Only links outside the project may decide where the name leads.
   */
  allowNamed(name: string): (real: string) => boolean
  /**
   * Selects files of an environment's site-packages or `bin`, or of R's installed packages, by relative path.
   * @throws {CliError} bad-file - it is another kind of folder
   */
  selectInstalled(folder: string, paths: readonly string[]): ListOptions
  /** Reads those of these files that may be sent. @throws {CliError} bad-file */
  readInstalled(folder: string, paths: readonly string[]): ReadonlyMap<string, string>
}

/** The files that the gate has let through. */
export interface Admitted {
  readonly folder: string
  /** The uploaded paths; undefined for a job that runs in the home folder. */
  readonly paths: Pick<ReadonlySet<string>, 'has'> | undefined
  /** Whether a real path may be sent although it is not in `paths`. */
  readonly isAllowed?: (real: string) => boolean
}

const MAX_INSTALLED_BYTES = 64 * 2 ** 20
const SITE = String.raw`/lib(64)?/(python|pypy)[\d.]*t?/(site|dist)-packages`
/** The files in which tools describe an environment. */
const RECORD = new RegExp(
  String.raw`(/(pyvenv\.cfg|\.python-version|runtime\.txt|environments\.txt|DESCRIPTION|conda-meta/(history|[^/]+\.json))|${SITE}/[^/]+(\.pth|\.(dist|egg)-info(/[^/]+)?))$`,
)

/** Opens the gate for one job. @throws {CliError} usage */
export async function openGate(deps: JobsDeps, host: string, root: string, flags: DecisionFlags): Promise<UploadGate> {
  const start = followLinks(deps.environment.workingFolder)
  const finder = await openCredentialFinder(deps)
  const decisions = await openDecisions(deps, host, root)
  await decisions.record(readDecisionFlags(deps, root, flags))
  const lacks: Lack[] = []

  const list: UploadGate['list'] = (named, options = {}, written = new Map()) =>
    listProjectFiles(named, finder, options, (files, credentials) => {
      const folder = followLinks(named)
      const git = options.isIgnoring === false ? undefined : openGitView(deps.environment, folder, root)
      const screened = screenFiles(deps, { decisions, finder }, { folder, files, credentials, git, written })
      for (const lack of screened.lacks) lacks.push(lack)
      return screened.leftOut
    })

  function selectInstalled(folder: string, paths: readonly string[]): ListOptions {
    const real = followLinks(folder)
    const isCommands = basename(real) === 'bin' && real === folder
    const tops = [...new Set(paths.map((path) => path.replace(/\/.*/s, '')))]
    const isRLibrary = tops.length > 0 && tops.every((name) => isInstalledRPackage(join(real, name)))
    if (!(isCommands || isSiteFolder(real) || isRLibrary) || pathBelow(real, root) !== undefined) {
      throw new CliError('bad-file', printable(`Your environment's packages lead to ${real}, which is not theirs`), {
        hint: 'Create the environment again, or name a file with --software FILE.',
      })
    }
    // A project can pose as an environment, so that its own `bin` seems to have a package's commands.
    const rules = readIgnoreRules(isCommands ? dirname(real) : undefined)
    const listed = new Set(paths.flatMap(withParents))
    return { isListed: (path) => listed.has(path) && !rules.ignores(join(basename(real), path)), isIgnoring: false }
  }

  return {
    host,
    root,
    consent: createConsent(deps, decisions, (lack) => lacks.push(lack)),
    writeConsent: await openWriteConsent(deps, root, flags.allowWrite ?? []),
    decisions,
    lacks,
    list,
    isCredential: finder.isContent,
    allowNamed(name) {
      const path = resolve(start, name)
      const file = existsSync(path) && isRedirected(root, path) ? undefined : followLinks(path)
      const folder = file !== undefined && pathBelow(root, file) === undefined ? dirname(file) : root
      return (real) => {
        const inner = pathBelow(folder, real)
        if (inner === undefined || !existsSync(real)) return false
        const isListed = (entry: string) => pathBelow(entry, inner) !== undefined
        return list(folder, { isListed, isIgnoring: real !== file }).versions.has(inner)
      }
    },
    selectInstalled,
    readInstalled(folder, paths) {
      if (paths.length === 0 || !existsSync(folder)) return new Map()
      const files = list(folder, selectInstalled(folder, paths))
      return new Map(Array.from(files.stats.keys(), (path) => [path, readBelow(folder, join(folder, path))]))
    },
  }
}

/** Whether a real path is where Python keeps packages. A link could make any folder pose as one. */
export function isSiteFolder(real: string): boolean {
  return new RegExp(`${SITE}$`).test(real)
}

/** Whether R has installed a package in this folder. Its source has no such index. */
function isInstalledRPackage(folder: string): boolean {
  return existsSync(join(folder, 'Meta/package.rds'))
}

/** Whether the content of a file may leave this computer. For a link, its target counts. */
export function maySend({ folder, paths, isAllowed }: Admitted, path: string): boolean {
  const real = followLinks(resolve(folder, path))
  return paths?.has(relative(followLinks(folder), real)) === true || isAllowed?.(real) === true
}

/**
 * Reads a whole file. A pipe is always the user's own.
 *
 * @returns undefined if it may not be sent
 * @throws the system's error
 */
export function readAdmitted(admitted: Admitted, path: string): Buffer | undefined {
  const file = resolve(admitted.folder, path)
  const isPipe = /^\/dev\/(stdin|fd\/\d+)$/.test(path) || statSync(file).isFIFO()
  return isPipe || maySend(admitted, path) ? readFileSync(file) : undefined
}

/** Reads the start of a file as text. It is empty unless the file may be sent. */
export function readAdmittedStart(admitted: Admitted, path: string): string {
  return maySend(admitted, path) ? readStart(resolve(admitted.folder, path)) : ''
}

/**
 * Reads an installer's record, without the logins, tokens and queries of its URLs. Only its fields may be sent. It is
 * empty unless the path resolves to such a record inside the folder.
 */
export function readRecord(folder: string, path: string): string {
  if (!RECORD.test(followLinks(path))) return ''
  return readBelow(folder, path).replaceAll(/:\/\/([^\s"\\]|\\[^\s"]){1,4000}/g, (url) =>
    url
      .replace(/(?<=^:\/\/)(?!git@)[^/]*@/, '')
      .replace(/(?<=^:\/\/[^/]+)\/t\/[^/]+/, '')
      .replace(/\?.*/, ''),
  )
}

/** Reads a file in which an environment stores variables. Their values must pass variables.ts. */
export function readActivation(prefix: string, name: 'bin/activate' | 'conda-meta/state'): string {
  const path = join(prefix, name)
  return followLinks(path) === path ? readBelow(prefix, path) : ''
}

/** Returns the SHA-256 of an installed file, as a package's RECORD has it. Anything outside `site` counts as empty. */
export function hashInstalled(site: string, path: string): string {
  return createHash('sha256').update(readBelow(site, path)).digest('base64url')
}

/** Returns the name of the Python that a program's first line starts, or else the empty string. */
export function readPythonName(program: string): string {
  return /^#!.*?(?<![\w.-])(python(3[\d.]*)?)(?![\w-])/.exec(readStart(program))?.[1] ?? ''
}

function readBelow(folder: string, path: string): string {
  const stats = ifAccessible(() => statSync(path, { throwIfNoEntry: false }))
  const isReadable =
    stats?.isFile() && stats.size <= MAX_INSTALLED_BYTES && pathBelow(folder, followLinks(path)) !== undefined
  return (isReadable && ifAccessible(() => readFileSync(path, 'utf8'))) || ''
}
