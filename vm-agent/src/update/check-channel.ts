import { join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { openChannel } from '@muster/protocol/release/channel.ts'
import { decodeReleaseKeys, type ReleaseKey } from '@muster/protocol/release/release-keys.ts'
import { compareVersions } from '@muster/protocol/wire/releases/version.ts'
import { readTextIfPresent } from '@muster/runtime/files/read-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { evaluateRelease, type ReleaseFacts, type Verdict } from './evaluate-release.ts'
import { pinsAnyKey, RELEASE_KEYS_PATH, type ReleaseSource } from './release-source.ts'
import { UpdateError } from './update-error.ts'
import { type UpdateHistory, withSeen } from './update-history.ts'

/** Dependencies of `checkChannel`. */
export interface ChannelCheck {
  readonly source: ReleaseSource
  readonly channel: string
  readonly root: string
  readonly facts: Omit<ReleaseFacts, 'seen' | 'failed'>
  readonly history: UpdateHistory
  readonly signal: AbortSignal
}

/** The verdict on a channel's release, and the update history with that release recorded. */
export interface CheckedChannel {
  readonly verdict: Verdict
  readonly history: UpdateHistory
}

/**
 * Fetches a channel, verifies it against the pinned keys, and decides whether to install its release.
 * @throws {UpdateError} no-keys, unreachable, no-channel
 * @throws {ReleaseError} any of its codes
 */
export async function checkChannel(check: ChannelCheck): Promise<CheckedChannel> {
  const { source, channel, history, facts, signal } = check
  // Reread the keys every time, so that removing one takes effect immediately.
  const keys = await pinnedKeys(check.root)
  const { release } = await openChannel(await source.channel(channel, signal), { keys, channel })
  const seen = history.seen.find((one) => one.channel === channel)
  const verdict = evaluateRelease(release, { ...facts, seen, failed: history.failed })
  // Do not record a release that was rejected as outdated or future-dated: it would skew later comparisons.
  if (verdict.verdict === 'refused' && !isLater(release, seen)) return { verdict, history }
  if (verdict.verdict === 'refused' && Date.parse(release.publishedAt) > facts.now) return { verdict, history }
  if (seen !== undefined && !isLater(release, seen)) return { verdict, history }
  const { version, publishedAt } = release
  return { verdict, history: withSeen(history, { channel, version, publishedAt }) }
}

/** @throws {UpdateError} no-keys */
async function pinnedKeys(root: string): Promise<readonly ReleaseKey[]> {
  const path = join(root, RELEASE_KEYS_PATH)
  const text = await readTextIfPresent(path).catch((cause: unknown) => {
    throw new UpdateError('no-keys', `${path} cannot be read (${systemCode(cause) ?? messageOf(cause)})`, { cause })
  })
  if (!pinsAnyKey(text)) {
    throw new UpdateError('no-keys', 'no release key is pinned on this machine', {
      hint: `Add the publisher's public key to ${path}.`,
    })
  }
  return decodeReleaseKeys(text, path)
}

function isLater(
  release: { readonly version: string; readonly publishedAt: string },
  seen: { readonly version: string; readonly publishedAt: string } | undefined,
): boolean {
  if (seen === undefined) return true
  if (compareVersions(release.version, seen.version) < 0) return false
  return Date.parse(release.publishedAt) > Date.parse(seen.publishedAt)
}
