import { lstatSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { ifAccessible, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { type Static, Type } from 'typebox'
import type { JobsDeps } from '../deps.ts'
import { statePath } from './local-state.ts'
import { type ProjectFiles, stampOf } from './project-files.ts'

/*
 * The cluster keeps what a project's jobs have written, and gives it to the next job. That includes what never reached
 * the laptop, such as a program or a workflow tool's records. This computer remembers what it had at each of those paths.
 * Once that changes, the user has edited or deleted something, and her version wins.
 */

const CarriedEntry = Type.Object({
  /** See {@link localStamp}. */
  stamp: Type.String(),
  /** Whether the laptop has the job's version. A `withheld` folder is carried as a whole. */
  kind: Type.Enum(['fetched', 'quarantined', 'withheld']),
  /** For a path that the laptop lacks: the nearest folder that it has. Deleting or emptying that deletes the path. */
  anchor: Type.Optional(Type.Object({ path: Type.String(), isEmpty: Type.Boolean() })),
  /** For a link that has arrived as a file: its target, without which the laptop's file is uploaded instead. */
  target: Type.Optional(Type.String()),
})
export type CarriedEntry = Static<typeof CarriedEntry>

const StoredState = Type.Object({
  /** Epoch milliseconds. */
  usedAt: Type.Number(),
  /** Whether the cluster has not confirmed these entries. */
  isInDoubt: Type.Boolean(),
  entries: Type.Array(Type.Tuple([Type.String(), CarriedEntry])),
  /** For recent jobs: when their input was listed here, and the time of their last result, in epoch seconds. */
  periods: Type.Array(Type.Object({ from: Type.Number(), to: Type.Number() })),
})

/** What a project's next job on one cluster continues from. */
export interface CarriedState {
  readonly entries: Map<string, CarriedEntry>
  readonly periods: Static<typeof StoredState>['periods']
  readonly isInDoubt: boolean
}

/** Time without a run after which the state is dropped. cleanup.py has the same limit. */
export const STATE_DAYS = 30
const MAX_PERIODS = 100

/** Reads the state. @param project - see `projectOnCluster` */
export async function readCarriedState(
  deps: JobsDeps,
  project: string,
): Promise<CarriedState & { readonly isExpired: boolean }> {
  const stored = decodeJson(StoredState, await readIfPresent(statePath(deps, `${project}.carried`)))
  const isExpired = stored !== undefined && deps.clock.now() - stored.usedAt > STATE_DAYS * DAY_MS
  return {
    entries: new Map(stored?.entries),
    periods: stored?.periods ?? [],
    isInDoubt: stored?.isInDoubt === true,
    isExpired,
  }
}

/** Stores the state, which postpones its expiry. */
export async function saveCarriedState(deps: JobsDeps, project: string, state: CarriedState): Promise<void> {
  const stored = {
    usedAt: deps.clock.now(),
    isInDoubt: state.isInDoubt,
    entries: [...state.entries],
    periods: state.periods.slice(-MAX_PERIODS),
  }
  await replaceFile(statePath(deps, `${project}.carried`), JSON.stringify(stored))
}

/** Identifies what the laptop has at a path. Empty if it has nothing. */
export function localStamp(root: string, path: string): string {
  const stats = ifAccessible(() => lstatSync(join(root, path), { bigint: true, throwIfNoEntry: false }))
  if (stats === undefined) return ''
  return stats.isDirectory() ? 'folder' : stampOf(stats)
}

/** Returns a function that describes a path as the laptop has it now. */
export function createDescriber(root: string): (path: string) => Pick<CarriedEntry, 'stamp' | 'anchor'> {
  const anchors = new Map<string, NonNullable<CarriedEntry['anchor']>>()
  function anchorOf(path: string): NonNullable<CarriedEntry['anchor']> {
    const known = anchors.get(path)
    if (known !== undefined) return known
    const exists = path === '.' || localStamp(root, path) !== ''
    const names = exists ? (ifAccessible(() => readdirSync(join(root, path))) ?? []) : []
    const anchor = exists ? { path, isEmpty: path !== '.' && names.length === 0 } : anchorOf(dirname(path))
    anchors.set(path, anchor)
    return anchor
  }
  return (path) => {
    const stamp = localStamp(root, path)
    return stamp === '' ? { stamp, anchor: anchorOf(dirname(path)) } : { stamp }
  }
}

/** Returns the entries that the user has neither edited nor deleted. */
export function selectUntouched(root: string, files: ProjectFiles, { entries }: CarriedState): CarriedState['entries'] {
  const describe = createDescriber(root)
  const untouched = new Map(
    [...entries].filter(([path, { stamp, anchor }]) => {
      const now = describe(path)
      if (now.stamp !== stamp) return false
      // She has put a file or a link where the job had a folder.
      if (withParents(dirname(path)).some((one) => files.versions.has(one) || files.links.has(one))) return false
      if (anchor === undefined || now.anchor === undefined) return true
      return now.anchor.path === anchor.path && (anchor.isEmpty || !now.anchor.isEmpty)
    }),
  )
  const hasTarget = ({ target }: CarriedEntry) =>
    target === undefined || untouched.has(target) || files.stamps.has(target)
  return new Map([...untouched].filter(([, entry]) => hasTarget(entry)))
}

/**
 * Returns new times for the files that were edited while a job was waiting or running, in epoch seconds. With their own,
 * `make` would take that job's results for newer than the edit, and keep them.
 */
export function postdateEdits(files: ProjectFiles, { entries, periods }: CarriedState): Record<string, number> {
  const times = [...files.stats].flatMap(([path, { mtimeMs }]) => {
    const seconds = Number(mtimeMs) / 1000
    const ends = periods.filter(({ from, to }) => from < seconds && seconds <= to).map(({ to }) => to)
    return ends.length === 0 || entries.has(path) ? [] : [[path, Math.max(...ends) + 0.001] as const]
  })
  return Object.fromEntries(times)
}
