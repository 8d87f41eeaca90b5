import { Secret } from '@muster/protocol/secret.ts'
import { HOUR_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { NewNotificationChannel, NotificationChannel } from '@muster/protocol/wire/accounts/notifications.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import type { Bucket } from '../http/throttling/rate-limit.ts'
import { isEmailAddress } from '../notifications/config.ts'
import { confirmationContent, testContent } from '../notifications/message.ts'
import { createSigningSecret } from '../notifications/webhook.ts'
import { findUrlProblem } from '../notifications/webhook-target.ts'
import type { Parts } from '../parts.ts'
import type { StoredChannel } from '../store/accounts/notification-channels.ts'
import type { Repositories } from '../store/repositories.ts'
import { hashToken } from '../token.ts'
import { wireTime } from '../wire-time.ts'
import { decryptChannel, encryptChannel } from './channel-secrets.ts'
import { createMessage, deliver, linkOrigin } from './deliver.ts'

/** A channel, and the account that claims to own it. */
export type ChannelRef = Pick<StoredChannel, 'id' | 'accountId'>

const CODE_TTL_MS = HOUR_MS
const CODE_DIGITS = 8

/**
 * Adds a channel, and sends an email address its confirmation code.
 *
 * @throws {ApiError} email-off, invalid-channel, too-many, slow-down
 */
export async function addChannel(
  parts: Parts,
  accountId: string,
  input: NewNotificationChannel,
): Promise<StoredChannel> {
  const { kind } = input
  const channel: StoredChannel = {
    id: parts.ids('ntf'),
    accountId,
    kind,
    target: parseTarget(parts, input),
    signingSecret: kind === 'webhook' ? createSigningSecret(parts.random) : undefined,
    createdAt: parts.clock.now(),
    isConfirmed: kind !== 'email',
    tracked: [],
  }
  await parts.store.write(async (tx) => {
    const existing = await tx.notificationChannels.ofAccount(accountId)
    if (existing.length >= parts.limits.channelsPerAccount) throw new ApiError('too-many')
    if (existing.some((other) => decryptChannel(parts, other)?.target.equals(channel.target))) {
      throw new ApiError('invalid-channel', 'You have already added this channel.', {
        hint: 'Use it, or remove it first.',
      })
    }
    await countRequest(parts, tx, accountId)
    if (!channel.isConfirmed) await parts.rateLimits.check(tx, codeBuckets(parts, channel))
    await tx.notificationChannels.insert(encryptChannel(parts, channel))
    await recordChange(parts, tx, channel, 'added')
  })
  return channel.isConfirmed ? channel : await sendCode(parts, channel)
}

function parseTarget({ notifications }: Parts, { kind, target }: NewNotificationChannel): Secret {
  const text = target.trim()
  if (kind === 'email') {
    if (notifications.smtp === undefined) throw new ApiError('email-off')
    if (!isEmailAddress(text))
      throw new ApiError('invalid-channel', 'Enter one email address, such as ada@example.org.')
    return new Secret(text.toLowerCase())
  }
  const problem = findUrlProblem(text, notifications.allowedWebhookHosts)
  if (problem !== undefined) throw new ApiError('invalid-channel', problem)
  return new Secret(new URL(text).href)
}

/**
 * Sends a test, or a new code to an unconfirmed address. The outcome is in the result's `lastAttempt`.
 *
 * @throws {ApiError} not-found, slow-down
 */
export async function testChannel(parts: Parts, ref: ChannelRef): Promise<StoredChannel> {
  const channel = await findChannel(parts.store.read, ref)
  await parts.store.write((tx) => countRequest(parts, tx, ref.accountId))
  if (!channel.isConfirmed) return await sendCode(parts, channel)
  const lastAttempt = await deliver(parts, channel, createMessage(parts, testContent(linkOrigin(parts))))
  return await changeChannel(parts, ref, async ({ outbox, tracked, droppedAt }) => {
    if (lastAttempt.error !== undefined) return { lastAttempt }
    // The channel works again, so it catches up: on the waiting message, and on current alerts that were dropped.
    return {
      lastAttempt,
      outbox: outbox && { ...outbox, dueAt: Math.min(outbox.dueAt, lastAttempt.at + MINUTE_MS) },
      tracked: droppedAt === undefined ? tracked : [],
      droppedAt: undefined,
    }
  })
}

async function sendCode(parts: Parts, channel: StoredChannel): Promise<StoredChannel> {
  const { rateLimits, random, clock } = parts
  const code = String(Buffer.from(random.bytes(6)).readUIntBE(0, 6) % 10 ** CODE_DIGITS).padStart(CODE_DIGITS, '0')
  const buckets = codeBuckets(parts, channel)
  let counted = ''
  await changeChannel(parts, channel, async (_current, tx) => {
    await rateLimits.check(tx, buckets)
    counted = await rateLimits.count(tx, buckets)
    return { code: { hash: hashToken(code), expiresAt: clock.now() + CODE_TTL_MS } }
  })
  const lastAttempt = await deliver(parts, channel, createMessage(parts, confirmationContent(code, linkOrigin(parts))))
  return await changeChannel(parts, channel, async (_current, tx) => {
    // An outage of the mail server must not use up the day's codes.
    if (lastAttempt.error !== undefined) await rateLimits.takeBack(tx, buckets, counted)
    return { lastAttempt }
  })
}

function codeBuckets({ limits }: Parts, { accountId, target }: StoredChannel): readonly Bucket[] {
  // Many providers ignore dots and a +suffix, so such spellings share a limit.
  const mailbox = target.reveal().replace(/\+.*@/, '@').replaceAll('.', '')
  const reason = 'Too many confirmation emails have been sent in the last 24 hours.'
  return [
    { name: `mail-code:${accountId}`, limit: limits.mailCodesPerAccount, reason },
    { name: `mail-code:${hashToken(mailbox)}`, limit: limits.mailCodesPerAddress, reason },
  ]
}

/** Confirms an email address. @throws {ApiError} not-found, wrong-confirmation-code, slow-down */
export async function confirmChannel(parts: Parts, ref: ChannelRef, entered: string): Promise<StoredChannel> {
  // In its own transaction, because a wrong code rolls back the next one.
  await parts.store.write((tx) => countRequest(parts, tx, ref.accountId))
  return await changeChannel(parts, ref, async (channel, tx) => {
    const { isConfirmed, code } = channel
    if (isConfirmed) return {}
    if (code?.hash !== hashToken(entered.trim()) || code.expiresAt <= parts.clock.now()) {
      throw new ApiError('wrong-confirmation-code')
    }
    await recordChange(parts, tx, channel, 'confirmed')
    return { isConfirmed: true, code: undefined }
  })
}

/** Removes a channel with its undelivered message. @throws {ApiError} not-found */
export async function removeChannel(parts: Parts, ref: ChannelRef): Promise<void> {
  await parts.store.write(async (tx) => {
    await recordChange(parts, tx, await findChannel(tx, ref), 'removed')
    await tx.notificationChannels.remove(ref.id)
  })
}

/** Converts a channel to its API representation, which has no secrets. */
export function presentChannel(channel: StoredChannel): NotificationChannel {
  const { id, kind, target, createdAt, lastAttempt, outbox, droppedAt } = channel
  return {
    id,
    kind,
    label: kind === 'email' ? target.reveal() : new URL(target.reveal()).host,
    state: stateOf(channel),
    createdAt: wireTime(createdAt),
    ...(lastAttempt === undefined ? {} : { lastAttempt: { ...lastAttempt, at: wireTime(lastAttempt.at) } }),
    ...(outbox === undefined ? {} : { nextAttemptAt: wireTime(outbox.dueAt) }),
    ...(droppedAt === undefined ? {} : { droppedAt: wireTime(droppedAt) }),
  }
}

function stateOf({ isConfirmed, lastAttempt }: StoredChannel): NotificationChannel['state'] {
  if (!isConfirmed) return 'unconfirmed'
  if (lastAttempt === undefined) return 'untested'
  return lastAttempt.error === undefined ? 'working' : 'failing'
}

async function findChannel(read: Repositories, { id, accountId }: ChannelRef): Promise<StoredChannel> {
  const channel = await read.notificationChannels.byId(id)
  if (channel?.accountId !== accountId) throw notFound()
  return channel
}

function changeChannel(
  { store }: Parts,
  ref: ChannelRef,
  change: (channel: StoredChannel, tx: Repositories) => Promise<Partial<StoredChannel>>,
): Promise<StoredChannel> {
  return store.write(async (tx) => {
    const channel = await findChannel(tx, ref)
    const changed = { ...channel, ...(await change(channel, tx)) }
    await tx.notificationChannels.update(changed)
    return changed
  })
}

async function countRequest({ rateLimits, limits }: Parts, tx: Repositories, accountId: string): Promise<void> {
  const reason = 'You have added, tested or confirmed notification channels too often.'
  const buckets = [{ name: `channel:${accountId}`, limit: limits.channelRequestsPerAccount, reason }]
  await rateLimits.check(tx, buckets)
  await rateLimits.count(tx, buckets)
}

async function recordChange(
  { clock }: Parts,
  tx: Repositories,
  { id, accountId, kind }: StoredChannel,
  change: 'added' | 'confirmed' | 'removed',
): Promise<void> {
  await tx.events.append({
    accountId,
    at: clock.now(),
    type: 'notification-channel-changed',
    subject: id,
    actor: accountId,
    data: { kind, change },
  })
}
