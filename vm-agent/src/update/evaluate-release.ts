import {
  type Platform,
  type Release,
  type ReleaseFile,
  releaseFileFor,
} from '@muster/protocol/wire/releases/release-manifest.ts'
import { compareVersions, isVersion } from '@muster/protocol/wire/releases/version.ts'
import type { FailedVersion, SeenRelease } from './update-history.ts'

/** Facts with which a release is compared. */
export interface ReleaseFacts {
  /** The running version. */
  readonly running: string
  /** Folder that it was started from. */
  readonly runs: string | undefined
  readonly platform: Platform
  /** The latest release that was seen on this channel. */
  readonly seen: SeenRelease | undefined
  readonly failed: readonly FailedVersion[]
  /** Epoch milliseconds. */
  readonly now: number
}

/** Whether this machine should install a release. `why` is human-readable. */
export type Verdict =
  | { readonly verdict: 'newer'; readonly release: Release; readonly file: ReleaseFile }
  | { readonly verdict: 'current'; readonly release: Release }
  | { readonly verdict: 'refused'; readonly release: Release; readonly why: string }

/** Name of the agent in a release. */
const AGENT_NAME = 'muster-agent'
/** Maximum size of an agent executable: twice the current size, which still fits in the smallest image. */
const MAX_AGENT_BYTES = 256 * 1024 * 1024
/**
 * How far in the future a release may be dated, to allow for wrong clocks. A later date would block all releases before
 * it.
 */
const MAX_AHEAD_MS = 7 * 24 * 3_600_000
/**
 * Delay before retrying a version that failed only because it could not reach its peers, and the maximum number of
 * attempts.
 */
const RETRY_AFTER_MS = 24 * 3_600_000
const MAX_TRIES = 3

/** Decides whether to install a verified release on this machine. */
export function evaluateRelease(release: Release, facts: ReleaseFacts): Verdict {
  const why = rejectionReason(release, facts)
  if (why !== undefined) return { verdict: 'refused', release, why }
  if (release.version === facts.running) return { verdict: 'current', release }
  const file = releaseFileFor(release, AGENT_NAME, facts.platform)
  if (file === undefined) {
    const { os, arch } = facts.platform
    return { verdict: 'refused', release, why: `it has no agent for ${os} ${arch}` }
  }
  if (folderOf(release, file) === facts.runs) return { verdict: 'current', release }
  if (file.bytes > MAX_AGENT_BYTES) {
    return { verdict: 'refused', release, why: `its agent is ${file.bytes} bytes, but the limit is ${MAX_AGENT_BYTES}` }
  }
  const failed = facts.failed.find(({ sha256 }) => file.sha256.startsWith(sha256))
  if (failed !== undefined && !mayRetry(failed, facts.now)) {
    return { verdict: 'refused', release, why: `it was already tried here and rolled back: ${failed.why}` }
  }
  return { verdict: 'newer', release, file }
}

/** Name of the folder that a version is installed in. */
export function folderOf(release: Release, { sha256 }: ReleaseFile): string {
  return `${release.version}-${sha256.slice(0, 12)}`
}

function rejectionReason(release: Release, { running, seen, now }: ReleaseFacts): string | undefined {
  const publishedAt = Date.parse(release.publishedAt)
  if (publishedAt > now + MAX_AHEAD_MS) return `it is dated ${release.publishedAt}, far ahead of this machine's clock`
  if (seen !== undefined && publishedAt < Date.parse(seen.publishedAt)) {
    return `it is dated ${release.publishedAt}, but a release dated ${seen.publishedAt} was already seen`
  }
  if (seen !== undefined && compareVersions(release.version, seen.version) < 0) {
    return `a newer version, ${seen.version}, was already seen on this channel`
  }
  // A development checkout may have any version string.
  if (isVersion(running) && compareVersions(release.version, running) < 0) return `it is older than ${running}`
  return undefined
}

/** A version that crashed is never retried. One that reached no peers may just have hit an outage. */
function mayRetry({ reason, at, tries }: FailedVersion, now: number): boolean {
  return reason === 'unreached' && tries < MAX_TRIES && Math.abs(now - Date.parse(at)) >= RETRY_AFTER_MS
}
