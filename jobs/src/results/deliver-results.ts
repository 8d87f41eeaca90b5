import { mkdirSync, readdirSync, rmdirSync, rmSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { ifAccessible, pathBelow, pathsIn, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import { openWriteConsent } from '../laptop/consent.ts'
import { type Destination, projectOf, statePath, type Upload } from '../laptop/local-state.ts'
import { statsOf } from '../laptop/project-state.ts'
import { type Accepted, type Approvals, acceptResults, confirm, type Delivery } from './accept-results.ts'
import { deletedFolderOf, expireDeleted, move, startRetention } from './delete-files.ts'

/** A complete download of one run, in the project. */
export interface Download {
  readonly run: string
  readonly job: string
  /** The result that has what the job wrote above the project. */
  readonly ownFolder: string
  /** Untrusted. */
  readonly deleted: readonly string[]
  /** The values of --allow-write. */
  readonly allowWrite: readonly string[]
}

/** What has become of the results for one folder. */
export interface Delivered extends Accepted {
  readonly destination: Destination
  /** The results that have what the job wrote above the project. */
  readonly above: readonly string[]
  /** Returns the name that the cluster has for a path in that folder. */
  nameOf(path: string): string
}

interface Route {
  readonly destination: Destination
  /** The result that stands for the destination. Empty for the project. */
  readonly prefix: string
  readonly deleted: readonly string[]
}

/** For how many of a project's jobs the files that they replaced are kept. */
const KEPT_BACKUPS = 5
const NOTHING: Accepted = {
  fetched: [],
  replaced: [],
  conflicts: [],
  deleted: [],
  undeleted: [],
  forbidden: [],
  placeholders: [],
  pending: [],
  options: [],
  arrived: new Map(),
}

/** Returns the folder in which a run's results wait, on the same disk as their destination. */
export const downloadFolderOf = (folder: string, run: string) => join(folder, `.muster-results-${run}`)

/** Returns the folder that has, for each of a project's last runs, the files that it replaced. */
export const backupsOf = (deps: JobsDeps, folder: string) => statePath(deps, `replaced/${projectOf(deps, folder)}`)

/** Applies a download to the project, and to the folders outside it that the user lets jobs write to. The project comes first. */
export async function deliverResults(
  deps: JobsDeps,
  upload: Upload,
  download: Download,
  approvals: Approvals,
): Promise<readonly Delivered[]> {
  const { run, job } = download
  const source = downloadFolderOf(upload.project.folder, run)
  const [project, ...outside] = findRoutes(upload, download, source)
  const { allowed = [], refused = [] } = await promptForWriting(deps, upload, download, outside)
  const backups = backupsOf(deps, upload.project.folder)

  const deliveries = [project, ...allowed].map(({ destination, deleted }, at): Delivery => {
    // Each folder outside gets its own, so that equal paths do not collide.
    const own = at === 0 ? '' : `.muster-outside/${destination.folder}`
    return {
      folder: destination.folder,
      download: at === 0 ? source : downloadFolderOf(destination.folder, `${run}-${at}`),
      stamps: new Map(destination.stamps),
      versions: new Map(destination.versions),
      interim: new Map(destination.interim),
      unrestorable: destination.unrestorable,
      readOnly: upload.readOnly,
      backup: join(backups, run, own),
      trash: join(deletedFolderOf(deps, run), own),
      deleted,
      job,
    }
  })
  // The innermost come first.
  for (const route of outside) {
    const target = deliveries[allowed.indexOf(route) + 1]
    takeOut(source, route, allowed.includes(route) ? target?.download : undefined)
  }
  const above = pathsIn(join(source, download.ownFolder))
    .filter((path) => /\/outside(-\d+)?$/.test(path))
    .map((path) => relative(source, path))

  if (download.deleted.length > 0) startRetention(deps, run)
  const accepted = await acceptResults(deps, deliveries, approvals)
  const expired = pathsIn(backups)
    .toSorted()
    .slice(0, -KEPT_BACKUPS)
    .filter((path) => path !== join(backups, run))
  for (const path of [...deliveries.map((one) => one.download), ...expired])
    rmSync(path, { recursive: true, force: true })
  expireDeleted(deps)
  return [
    { ...describe(project, accepted[0] ?? NOTHING), above },
    ...allowed.map((route, at) => describe(route, accepted[at + 1] ?? NOTHING)),
    ...refused.map((route) => {
      const options = [`--allow-write ${quoteForDisplay(realOf(route))}`]
      return describe(route, { ...NOTHING, pending: [route.destination.file], options })
    }),
  ]
}

const realOf = ({ destination }: Route) => join(destination.folder, destination.file)

function describe({ destination, prefix }: Route, accepted: Accepted): Delivered {
  return {
    ...accepted,
    destination,
    above: [],
    nameOf: (path) => (destination.file === '' ? join(prefix, path) : prefix),
  }
}

/** Returns the project's route, and then those of the paths outside that the job has changed, innermost first. */
function findRoutes(upload: Upload, { ownFolder, deleted }: Download, source: string): readonly [Route, ...Route[]] {
  const prefixes = new Map<string, Destination>()
  for (const destination of upload.outside) {
    // changes.py names them in this way.
    const parts = destination.name.split('/')
    const levels = parts.lastIndexOf('..') + 1
    const above = levels === 0 ? '' : `${ownFolder}/outside${levels > 1 ? `-${levels}` : ''}`
    const prefix = join(above, ...parts.slice(levels))
    if (!prefixes.has(prefix)) prefixes.set(prefix, destination)
  }
  const deletions = Map.groupBy(deleted, (path) => withParents(path).find((one) => prefixes.has(one)) ?? '')
  const outside = [...prefixes].flatMap(([prefix, destination]): readonly Route[] => {
    const { file } = destination
    const paths = (deletions.get(prefix) ?? []).map((path) => pathBelow(prefix, path) ?? '')
    const inner = file === '' ? paths.filter((path) => path !== '') : paths.includes('') ? [file] : []
    return inner.length > 0 || hasResult(source, prefix, destination) ? [{ destination, prefix, deleted: inner }] : []
  })
  return [
    { destination: upload.project, prefix: '', deleted: deletions.get('') ?? [] },
    ...outside.toSorted((left, right) => right.prefix.length - left.prefix.length),
  ]
}

/** A link in the download must not decide what is moved out of it. */
function hasResult(source: string, prefix: string, { file }: Destination): boolean {
  const isFolder = (path: string) => statsOf(join(source, path))?.isDirectory() === true
  if (!withParents(dirname(prefix)).every(isFolder)) return false
  if (file !== '') return statsOf(join(source, prefix))?.isFile() === true
  return isFolder(prefix) && readdirSync(join(source, prefix)).length > 0
}

/** Moves a route's results out of the project's download. Without a `target`, they are dropped. */
function takeOut(source: string, { prefix, destination }: Route, target: string | undefined): void {
  if (target !== undefined) {
    rmSync(target, { recursive: true, force: true })
    mkdirSync(target)
  }
  if (!hasResult(source, prefix, destination)) return
  if (target === undefined) rmSync(join(source, prefix), { recursive: true })
  else move(join(source, prefix), join(target, destination.file))
  for (const parent of withParents(dirname(prefix)).slice(0, -1)) ifAccessible(() => rmdirSync(join(source, parent)))
}

async function promptForWriting(deps: JobsDeps, upload: Upload, download: Download, routes: readonly Route[]) {
  const consent = await openWriteConsent(deps, upload.project.folder, download.allowWrite)
  const needed = routes.map(realOf).filter((real) => !consent.covers(real))
  if (needed.length > 0) {
    const lines = ['The job has changed files outside the project, in:', ...needed.map((real) => printable(real))]
    deps.terminal.report(lines.join('\n  '), { needsWriting: needed })
    if (await confirm(deps, "Write this project's results there, now and later?")) await consent.add(needed)
  }
  return Object.groupBy(routes, (route) => (consent.covers(realOf(route)) ? 'allowed' : 'refused'))
}
