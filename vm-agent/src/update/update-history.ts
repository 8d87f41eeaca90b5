import { join } from 'node:path'
import { cacheFormat } from '@muster/protocol/stored/stored-format.ts'
import { type Static, Type } from 'typebox'
import { readStateRecord, writeStateRecord } from '../machine/state-file.ts'

/** Name of the update history file in the state directory. */
export const UPDATE_HISTORY_FILE = 'update.json'
/** Maximum number of failed versions to remember. The oldest is dropped first. */
const MAX_FAILED = 16

const Text = Type.String({ maxLength: 500 })
const Seen = Type.Object({ channel: Text, version: Text, publishedAt: Text })
const Failed = Type.Object({
  version: Text,
  sha256: Text,
  /**
   * `crashed`: it did not stay up. `self-check`: its self-test failed. `unreached`: it ran but did not reach its peers.
   */
  reason: Type.Union([Type.Literal('crashed'), Type.Literal('self-check'), Type.Literal('unreached')]),
  /** Human-readable reason. */
  why: Text,
  at: Text,
  tries: Type.Integer({ minimum: 1 }),
})
const Trial = Type.Object({
  version: Text,
  sha256: Text,
  folder: Text,
  /** Peers that the previous version had reached. The new one must reach them too. */
  reached: Type.Object({ coordinator: Type.Boolean(), mesh: Type.Boolean() }),
})
const Stored = Type.Object({
  version: Type.Literal(1),
  seen: Type.Array(Seen, { maxItems: 64 }),
  failed: Type.Array(Failed, { maxItems: 64 }),
  trial: Type.Union([Trial, Type.Null()]),
})
/** An agent that was rolled back must start whatever its successor wrote. At worst, a failed version is tried again. */
const FORMAT = cacheFormat('vm-agent/update-history', Stored)

/** The latest release that was seen on a channel. */
export type SeenRelease = Static<typeof Seen>
/** A version that was tried and rolled back. */
export type FailedVersion = Static<typeof Failed>
/** A version that is on trial, or is about to be. */
export type TrialRecord = Static<typeof Trial>

/** The update history, kept across restarts and versions. */
export interface UpdateHistory {
  readonly seen: readonly SeenRelease[]
  readonly failed: readonly FailedVersion[]
  readonly trial: TrialRecord | undefined
}

export const EMPTY_UPDATE_HISTORY: UpdateHistory = { seen: [], failed: [], trial: undefined }

/** Loads the update history. @throws {AgentError} state-unusable */
export async function loadUpdateHistory(stateDir: string): Promise<UpdateHistory> {
  const stored = await readStateRecord(join(stateDir, UPDATE_HISTORY_FILE), FORMAT)
  if (stored === undefined) return EMPTY_UPDATE_HISTORY
  return { seen: stored.seen, failed: stored.failed, trial: stored.trial ?? undefined }
}

/** @throws {AgentError} state-unusable */
export async function saveUpdateHistory(stateDir: string, { seen, failed, trial }: UpdateHistory): Promise<void> {
  const stored: Static<typeof Stored> = { version: 1, seen: [...seen], failed: [...failed], trial: trial ?? null }
  await writeStateRecord(join(stateDir, UPDATE_HISTORY_FILE), stored)
}

/** Records a release as seen. */
export function withSeen(history: UpdateHistory, seen: SeenRelease): UpdateHistory {
  return {
    ...history,
    seen: [...history.seen.filter(({ channel }) => channel !== seen.channel), seen].slice(-MAX_FAILED),
  }
}

/** Records a version as failed and ends any trial. */
export function withFailed(history: UpdateHistory, failed: Omit<FailedVersion, 'tries'>): UpdateHistory {
  const before = history.failed.find(({ sha256 }) => sha256 === failed.sha256)
  const others = history.failed.filter(({ sha256 }) => sha256 !== failed.sha256)
  const tries = (before?.tries ?? 0) + 1
  const why = failed.why.slice(0, 500)
  return { ...history, failed: [...others, { ...failed, why, tries }].slice(-MAX_FAILED), trial: undefined }
}
