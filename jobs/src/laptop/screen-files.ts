import type { BigIntStats } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { formatCount, formatFirst } from '@muster/protocol/format/count.ts'
import { followLinks, readStart, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import type { CredentialFinder } from './credential-files.ts'
import type { Decisions, Topic } from './decisions.ts'
import type { GitView } from './git-ignored.ts'
import { type Lack, optionsFor } from './lacks.ts'
import { findPrivateFiles } from './private-files.ts'
import { stampOf } from './project-files.ts'

/** The files of one folder, and what decides which of them may leave. Paths are relative to the folder. */
export interface Screening {
  /** A real path. */
  readonly folder: string
  readonly files: ReadonlyMap<string, BigIntStats>
  readonly credentials: readonly string[]
  /** Undefined for files that the user has named one by one, and for installed packages. */
  readonly git: GitView | undefined
  /** See `readWritten`. */
  readonly written: ReadonlyMap<string, string>
}

/** A file that needs a yes. */
interface Doubt {
  readonly path: string
  readonly kind: 'private' | 'credential'
  readonly reason: string
  /** Whether only a yes for this very file counts. */
  readonly isExact?: boolean
  /** The folder that one question about it and its like would name. */
  readonly group: string
}

/** More files in one folder become one question. */
const MAX_SEPARATE = { inFolder: 3, atTop: 20 } as const

/** Returns the files that stay on this computer, and the questions about those of them that have no answer yet. */
export function screenFiles(
  deps: JobsDeps,
  { decisions, finder }: { readonly decisions: Decisions; readonly finder: CredentialFinder },
  { folder, files, credentials, git, written }: Screening,
): { readonly leftOut: readonly string[]; readonly lacks: readonly Lack[] } {
  // A yes for the listed folder itself has only made it a part of the job.
  const nearest = (kind: Doubt['kind'], path: string) =>
    withParents(path)
      .slice(0, -1)
      .map((one) => decisions.get([kind, join(folder, one)]))
      .find((decision) => decision !== undefined)
  function decisionFor({ kind, path }: Doubt): boolean | undefined {
    const [own, allowed] = [kind, 'private' as const].map((one) => decisions.get([one, join(folder, path)]))
    // --allow sends no credential, but must not be ignored because of an earlier no.
    if (own === false && allowed === true) return undefined
    return nearest(kind, path) ?? (nearest('private', path) === false ? false : undefined)
  }
  function isSettled(path: string): boolean {
    const stats = files.get(path)
    const isResult = stats !== undefined && written.get(path) === stampOf(stats)
    return isResult ? decisions.get(['private', join(folder, path)]) !== false : nearest('private', path) === true
  }

  const { skipped, groups } = git ? findPrivateFiles(folder, files, git, isSettled) : { skipped: [], groups: [] }
  const doubts = new Map<string, Doubt>()
  for (const [path, group] of groups) doubts.set(path, { path, kind: 'private', reason: 'ignored by git', group })
  for (const path of credentials) {
    const full = join(folder, path)
    // A yes for a `.env` does not cover a cloud's key that is added to it later.
    const isSettings = basename(path) === '.env' && !finder.isLocation(full) && !finder.isContent(readStart(full))
    doubts.set(
      path,
      isSettings
        ? { path, kind: 'private', reason: 'may hold secrets', group: '.', isExact: true }
        : { path, kind: 'credential', reason: 'likely a credential', group: dirname(path) },
    )
  }
  for (const path of skipped) doubts.delete(path)
  const isAllowed = (one: Doubt) =>
    one.isExact ? decisions.get(['private', join(folder, one.path)]) : decisionFor(one)
  const withheld = [...doubts.values()].filter((one) => !isAllowed(one))
  const open = withheld
    .filter((one) => decisionFor(one) !== false)
    .toSorted((left, right) => (left.path < right.path ? -1 : 1))
  return {
    leftOut: [...skipped, ...withheld.map(({ path }) => path)],
    lacks: [...Map.groupBy(open, ({ kind, group }) => `${kind} ${group}`).values()].flatMap((group) =>
      describeGroup(deps, decisions, folder, group),
    ),
  }
}

/** A no also withdraws an earlier --allow of the file. */
function decisionsOn(kind: Doubt['kind'], real: string, isYes: boolean): (readonly [Topic, boolean])[] {
  return (isYes ? [kind] : [kind, 'private' as const]).map((one) => [[one, real], isYes])
}

function describeGroup({ environment }: JobsDeps, decisions: Decisions, folder: string, doubts: readonly Doubt[]) {
  const start = followLinks(environment.workingFolder)
  function describeLack({ path, kind, reason }: Doubt, suffix = ''): Lack {
    const real = join(folder, path)
    const inner = relative(start, real) || '.'
    return {
      ...optionsFor(
        kind === 'credential' ? '--copy-secret' : '--allow',
        (inner.startsWith('../../../') ? real : inner) + suffix,
      ),
      reason,
      decide: (isYes) => decisions.record(suffix === '' ? decisionsOn(kind, real, isYes) : [[[kind, real], isYes]]),
    }
  }

  const [first] = doubts
  const separate = doubts.map((one) => describeLack(one))
  if (first === undefined || doubts.length <= MAX_SEPARATE[first.group === '.' ? 'atTop' : 'inFolder']) return separate
  const names = formatFirst(
    doubts.map(({ path }) => relative(first.group, path)),
    2,
  )
  const reason = `${formatCount(doubts.length, 'file')}, ${first.kind === 'credential' ? 'likely credentials' : 'ignored by git'}`
  if (first.group !== '.') return describeLack({ ...first, path: first.group, reason: `${reason}: ${names}` }, '/')
  // No answer covers the whole of a project or of an allowed folder.
  return {
    name: names,
    reason,
    yes: separate.map(({ yes }) => yes).join(' '),
    no: separate.map(({ no }) => no).join(' '),
    decide: (isYes: boolean) =>
      decisions.record(doubts.flatMap(({ kind, path }) => decisionsOn(kind, join(folder, path), isYes))),
  }
}
