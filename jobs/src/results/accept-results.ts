import { chmodSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { basename, dirname, join, parse, relative } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount, formatFirst } from '@muster/protocol/format/count.ts'
import { followLinks, pathBelow, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import { withFolderLock } from '../laptop/local-state.ts'
import { CACHE_NAMES, matchIgnored, stampOf } from '../laptop/project-files.ts'
import { identify, readProjectState, statsOf, updateProjectState } from '../laptop/project-state.ts'
import { recordWritten } from '../laptop/written-files.ts'
import { applyDeletions, type Deletions, type Given, planDeletions } from './delete-files.ts'
import { gainsExecution, isSame, type Merge, type MergeInput, mergeResults } from './merge-results.ts'
import { countByFolder } from './report-results.ts'
import { isData, isWorkflowState } from './result-names.ts'
import { isProgram, openResultPolicy, type PolicyInput, type ResultPolicy } from './result-policy.ts'

/** What a job has done to its copy of one folder. */
export interface Delivery extends Omit<MergeInput, 'given'>, PolicyInput, Given {
  /** See `Destination`. */
  readonly interim?: ReadonlyMap<string, string>
  /** The paths that the cluster reports as deleted. Untrusted. */
  readonly deleted: readonly string[]
  /** A folder outside the project, which gets the files that are deleted. */
  readonly trash: string
}

/** The answers that the user has given in advance. */
export interface Approvals {
  /** The real paths of --accept. */
  readonly accept: readonly string[]
  /** Whether a large deletion needs no confirmation. */
  readonly yes: boolean
  /** When the job's input was listed, in epoch milliseconds. */
  readonly listedAt: number
}

/** What has become of a delivery. Paths are relative to its folder. */
export interface Accepted extends Merge {
  readonly deleted: readonly string[]
  /** The files that stay, because she has changed them. */
  readonly undeleted: readonly string[]
  /** The results that never arrive. See `Verdict`. */
  readonly forbidden: readonly string[]
  readonly placeholders: readonly string[]
  /** The changes that wait for her yes, and the options that give it. */
  readonly pending: readonly string[]
  readonly options: readonly string[]
}

/** A change that needs the user's yes. */
interface Prompt {
  readonly path: string
  /** Why she is asked every time. Without one, her yes is remembered. */
  readonly reason?: string
}

/** A delivery, with what the policy says about it. */
interface Review {
  readonly delivery: Delivery
  readonly policy: ResultPolicy
  /** The paths in the download, parents first. */
  readonly paths: readonly string[]
  readonly deletions: Deletions
  readonly prompts: readonly Prompt[]
  readonly dropped: Pick<Accepted, 'forbidden' | 'placeholders'>
}

/** Deleting more than either needs a confirmation. */
const MANY_DELETIONS = { fileCount: 100, bytes: 100e6 } as const
const MAX_NAMED = 8
/** Beyond this many, a question counts the results in each top folder. */
const MAX_PROMPTED = 20

/**
 * Applies a job's changes to the user's folders, as far as the policy or she herself allows. After an interruption at any
 * point, it can be repeated with a new download.
 */
export async function acceptResults(
  deps: JobsDeps,
  deliveries: readonly Delivery[],
  approvals: Approvals,
): Promise<readonly Accepted[]> {
  const reviews: Review[] = []
  for (const delivery of deliveries) reviews.push(await review(deps, delivery, approvals))
  const isAccepted = await promptForAcceptance(deps, reviews, approvals)
  const mayDelete = approvals.yes || (await confirmDeletions(deps, reviews))
  const results: Accepted[] = []
  for (const one of reviews) {
    const { folder } = one.delivery
    const { accepted = [], refused = [] } = Object.groupBy(one.prompts, (item) =>
      isAccepted(folder, item) ? 'accepted' : 'refused',
    )
    // Only now, so that an open question does not block her other commands.
    results.push(
      await withFolderLock(deps, folder, () => apply(deps, one, { ...approvals, accepted, refused, mayDelete })),
    )
  }
  return results
}

/** Removes from a download what may never arrive, and finds what needs a yes. */
async function review(deps: JobsDeps, delivery: Delivery, { accept }: Approvals): Promise<Review> {
  const { download, folder } = delivery
  const all = listAndSanitize(download)
  const policy = await openResultPolicy(deps, delivery)
  const remembered = new Set((await readProjectState(deps, folder)).accepted)
  const prompts = new Map<string, Prompt>()
  const forbidden = new Set<string>()
  const placeholders = new Set<string>()
  const isForbidden = (path: string) => withParents(path).some((one) => forbidden.has(one))
  function promptOnce(path: string, covering: string): void {
    if (prompts.has(covering)) return
    // --accept may name only a part of the folder that she would be asked about.
    const prompted = accept.some((named) => pathBelow(named, join(folder, path)) !== undefined) ? path : covering
    prompts.set(prompted, { path: prompted })
  }
  for (const path of all) {
    if (isForbidden(path)) continue
    const verdict = policy.judge(path)
    if (verdict.kind === 'never') forbidden.add(path)
    else if (verdict.kind === 'placeholder') placeholders.add(path)
    else if (verdict.kind === 'arrives' || (await changesNothing(delivery, path))) continue
    else if (verdict.kind === 'ask-always') prompts.set(path, { path, reason: verdict.reason })
    else if (!withParents(path).some((one) => remembered.has(one))) promptOnce(path, verdict.path)
  }
  for (const path of forbidden.union(placeholders)) rmSync(join(download, path), { recursive: true })
  const dropped = {
    forbidden: [...forbidden].filter((path) => !CACHE_NAMES.includes(basename(path))),
    placeholders: [...placeholders],
  }
  const deletions = planDeletions(delivery, delivery.deleted)
  for (const path of deletions.files) {
    const reason = policy.explainDeletion(path)
    if (reason !== undefined) prompts.set(path, { path, reason: `deleted, and ${reason}` })
  }
  const paths = all.filter((path) => !isForbidden(path) && !placeholders.has(path))
  return { delivery, policy, paths, deletions, prompts: [...prompts.values()], dropped }
}

/** Lists a download. Its files are then never setuid, setgid or writable by others, and data is not executable. */
function listAndSanitize(download: string, parent = ''): readonly string[] {
  chmodSync(join(download, parent), 0o700)
  return readdirSync(join(download, parent))
    .toSorted()
    .flatMap((name) => {
      const path = join(parent, name)
      const source = join(download, path)
      const stats = statsOf(source)
      if (stats?.isDirectory()) return [path, ...listAndSanitize(download, path)]
      if (!stats?.isFile()) return path
      const mode = (Number(stats.mode) & 0o755) | 0o400
      chmodSync(source, mode)
      if ((mode & 0o111) !== 0 && isData(path) && !isProgram(source)) chmodSync(source, mode & 0o644)
      return path
    })
}

async function changesNothing({ download, folder }: Delivery, path: string): Promise<boolean> {
  const [source, local] = [join(download, path), join(folder, path)]
  const [theirs, ours] = [statsOf(source), statsOf(local)]
  if (theirs === undefined || ours === undefined) return false
  if (theirs.isDirectory()) return ours.isDirectory()
  return !gainsExecution(ours, theirs) && (await isSame(source, local))
}

const displayPath = ({ environment }: JobsDeps, folder: string, path: string) =>
  relative(followLinks(environment.workingFolder), join(folder, path)) || '.'

/** Asks one question about all that no option covers. @returns whether she has accepted a change */
async function promptForAcceptance(deps: JobsDeps, reviews: readonly Review[], { accept }: Approvals) {
  // What is asked about every time must be named exactly.
  const isNamed = (folder: string, { path, reason }: Prompt) =>
    accept.some((named) => {
      const inner = pathBelow(named, join(folder, path))
      return reason === undefined ? inner !== undefined : inner === ''
    })
  const open = reviews.flatMap(({ delivery: { folder, download }, prompts }) =>
    prompts
      .filter((item) => !isNamed(folder, item))
      .map(({ path, reason }) => {
        const suffix = statsOf(join(download, path))?.isDirectory() ? '/' : ''
        return { name: displayPath(deps, folder, path) + suffix, reason }
      }),
  )
  if (open.length === 0) return isNamed
  const names = open.flatMap(({ name, reason }) => (reason === undefined ? name : []))
  const lines = [
    ...open.flatMap(({ name, reason }) => (reason === undefined ? [] : `${name} (${reason})`)),
    ...(names.length > MAX_PROMPTED ? countByFolder(names) : names),
  ].map((line) => printable(line))
  deps.terminal.report(['These results could configure or run something on this computer:', ...lines].join('\n  '), {
    needsAcceptance: open.map(({ name }) => name),
  })
  const isRemembered = open.some(({ reason }) => reason === undefined)
  const prompt = isRemembered ? 'Accept them, and later changes to the same files?' : 'Accept them?'
  return (await confirm(deps, prompt)) ? () => true : isNamed
}

async function confirmDeletions(deps: JobsDeps, reviews: readonly Review[]): Promise<boolean> {
  const files = reviews.flatMap(({ delivery, deletions }) => deletions.files.map((path) => join(delivery.folder, path)))
  const bytes = files.reduce((sum, path) => sum + Number(statsOf(path)?.size ?? 0), 0)
  if (files.length <= MANY_DELETIONS.fileCount && bytes <= MANY_DELETIONS.bytes) return true
  const names = formatFirst(countByFolder(files.map((path) => displayPath(deps, path, ''))), MAX_NAMED)
  const message = printable(`The job deleted ${formatCount(files.length, 'file')} (${formatBytes(bytes)}): ${names}`)
  deps.terminal.report(message, { warning: message })
  return await confirm(deps, 'Delete them here too?')
}

/** Asks, if that is possible. A prompt that is cut off means no. */
export async function confirm({ terminal, signal }: JobsDeps, prompt: string): Promise<boolean> {
  return terminal.isInteractive && (await terminal.confirm(prompt, signal).catch(() => false))
}

interface Decision extends Approvals {
  readonly accepted: readonly Prompt[]
  readonly refused: readonly Prompt[]
  readonly mayDelete: boolean
}

async function apply(deps: JobsDeps, review: Review, decision: Decision): Promise<Accepted> {
  const { delivery, deletions } = review
  const { download, folder, trash } = delivery
  const refused = new Set(decision.refused.map(({ path }) => path))
  const isRefused = (path: string) => withParents(path).some((one) => refused.has(one))
  const paths = review.paths.filter((path) => !isRefused(path))
  const waiting = findWaitingDeletions(review, decision, isRefused)
  // A folder cannot take the place of a file that stays for now.
  const blocked = paths.filter((path) => waiting.has(path))
  for (const path of [...refused, ...blocked]) rmSync(join(download, path), { recursive: true, force: true })
  const deleted = [...deletions.files, ...deletions.folders, ...deletions.changed].filter((path) => !waiting.has(path))
  const replaceable = findReplaceable(review, decision)

  await remember(deps, review, { ...decision, paths, deleted, replaceable })
  // Deletions come first, because a result may take the place of a deleted file or folder.
  const applied = applyDeletions(delivery, deleted, trash)
  const given = new Set(delivery.versions.keys().filter((path) => !delivery.interim?.has(path)))
  const merged = await mergeResults({ ...delivery, given, stamps: new Map([...delivery.stamps, ...replaceable]) })
  const written = [...merged.arrived.keys(), ...merged.conflicts.map(({ savedAs }) => savedAs)]
  await recordWritten(deps, folder, written, delivery.stamps)

  const { once = [], always = [] } = Object.groupBy(decision.refused, ({ reason }) => (reason ? 'always' : 'once'))
  const named = [...(once.length > MAX_NAMED ? [{ path: '' }] : once), ...always]
  const options = named.map(({ path }) => `--accept ${quoteForDisplay(displayPath(deps, folder, path))}`)
  if (!decision.mayDelete && waiting.size > 0) options.push('--yes')
  const pending = [...refused.union(waiting)]
  return { ...merged, ...review.dropped, deleted: applied.files, undeleted: applied.changed, pending, options }
}

/** The job may have renamed her code to a path that she has not accepted, so that stays as long as any such path waits. */
function findWaitingDeletions(
  { delivery, deletions, policy }: Review,
  { refused, mayDelete }: Decision,
  isRefused: (path: string) => boolean,
): ReadonlySet<string> {
  const isResult = (path: string) =>
    (isData(path) && !isProgram(join(delivery.folder, path))) ||
    withParents(path).some((one) => one !== '.' && (policy.isJobFolder(one) || isWorkflowState(one)))
  const files = deletions.files.filter(
    (path) => !mayDelete || isRefused(path) || (refused.length > 0 && !isResult(path)),
  )
  const holders = new Set(files.flatMap(withParents))
  return new Set([...files, ...deletions.folders.filter((path) => holders.has(path))])
}

/**
 * Returns the stamps of the files that the job was not given, such as an ignored program, and that she has just agreed to
 * replace. She must not have changed them since the job started.
 */
function findReplaceable(
  { delivery, paths }: Review,
  { accept, accepted, listedAt }: Decision,
): ReadonlyMap<string, string> {
  const named = paths.filter((path) => accept.some((one) => pathBelow(one, join(delivery.folder, path)) !== undefined))
  return new Map(
    [...named, ...accepted.map(({ path }) => path)].flatMap((path) => {
      const stats = statsOf(join(delivery.folder, path))
      const isOld = stats?.isFile() === true && stats.ctimeMs < listedAt
      return isOld && !delivery.stamps.has(path) ? [[path, stampOf(stats)] as const] : []
    }),
  )
}

interface Change extends Decision {
  readonly paths: readonly string[]
  readonly deleted: readonly string[]
  readonly replaceable: ReadonlyMap<string, string>
}

/** It precedes the change, after which nothing would show that these paths are a job's. */
async function remember(deps: JobsDeps, { delivery, policy }: Review, change: Change): Promise<void> {
  const { download, folder } = delivery
  const isMissing = (path: string) => statsOf(join(folder, path)) === undefined
  const isInJobFolder = (path: string) => withParents(path).some((one) => one !== '.' && policy.isJobFolder(one))
  const isIgnored = matchIgnored(folder)
  const ignored = change.paths.filter(
    (path) =>
      isIgnored(statsOf(join(download, path))?.isDirectory() ? `${path}/` : path) &&
      (isMissing(path) || change.replaceable.has(path)),
  )
  // A folder `model` could stand in for her `model.py`.
  const formerlyOwn = change.deleted
    .filter((path) => !isInJobFolder(path) && (!isData(path) || statsOf(join(folder, path))?.isDirectory()))
    .flatMap((path) => [path, join(dirname(path), parse(path).name)])
  const created = change.paths.filter(
    (path) => isMissing(path) && policy.isJobFolder(path) && !isInJobFolder(dirname(path)),
  )
  // Each is recorded before it appears, or an interruption would leave a folder that counts as hers.
  const draftOf = (at: number) => join(download, `.muster-results-draft-${at}`)
  for (const at of created.keys()) mkdirSync(draftOf(at))
  const accepted = change.accepted.filter(({ reason }) => reason === undefined).map(({ path }) => path)
  await updateProjectState(deps, folder, (state) => ({
    jobFolders: [
      ...state.jobFolders.filter(([path, identity]) => identify(join(folder, path)) === identity),
      ...created.map((path, at): [string, string] => [path, identify(draftOf(at), join(folder, path)) ?? '']),
    ],
    formerlyOwn: [...new Set([...state.formerlyOwn, ...formerlyOwn])],
    accepted: [...new Set([...state.accepted, ...accepted])],
    ignoredResults: [...new Set([...state.ignoredResults, ...ignored])],
  }))
  for (const [at, path] of created.entries()) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    if (isMissing(path)) renameSync(draftOf(at), join(folder, path))
    else rmSync(draftOf(at), { recursive: true })
  }
}
