import type { Mailbox, PairingState } from '@muster/protocol/wire/machines/pairings.ts'
import { createFairSlots } from '../fairness/fair-slots.ts'
import { groupsOf } from '../fairness/groups.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import { fitResponse } from '../http/fit-response.ts'
import { type PollResult, pollUntilUpdate } from '../http/long-poll.ts'
import type { Parts } from '../parts.ts'
import { requireDiskSpace } from '../storage-quota.ts'
import type { StoredClaim } from '../store/machines/claims.ts'
import type { Sender } from '../store/machines/mailbox.ts'
import type { Repositories } from '../store/repositories.ts'
import { pairingTopic } from '../topics.ts'
import { endOverdue, nextEndOf, overdueOf, type PairingView, readView } from './expiry.ts'

/** Maximum messages and characters per claim, for both sides together. */
const MAILBOX_MAX_MESSAGES = 200
const MAILBOX_MAX_CHARS = 8_000_000

/** User of the mailbox, with its address. */
export type Party =
  | { readonly kind: 'agent'; readonly pairingId: string; readonly address: string }
  | { readonly kind: 'claimant'; readonly pairingId: string; readonly address: string; readonly by: AccountPrincipal }

/** Query of a poll; `claimId` is the claim that the caller knows of. */
export interface Poll {
  readonly after: number
  readonly waitMs: number
  readonly state: PairingState | undefined
  readonly claimId: string | undefined
  /** Called with the size of the messages before they are read. An error that it throws becomes the response. */
  readonly reserve: (bytes: number) => Promise<void>
}

/** The mailbox between an agent and its claimant. */
export interface Mailboxes {
  /**
   * Rejects a message before its body is received, if this party cannot send one now.
   *
   * @throws {ApiError} claim-ended, not-found
   */
  expect(party: Party): Promise<void>
  /** @throws {ApiError} claim-ended, mailbox-full, storage-full, not-found. @returns the message's sequence */
  post(party: Party, claimId: string, body: string): Promise<number>
  /**
   * Returns the mailbox once there is an update, the timeout expires, the signal aborts, or the long poll is evicted.
   *
   * @throws {ApiError} not-found, too-many-streams
   */
  poll(party: Party, poll: Poll, signal: AbortSignal): Promise<Mailbox>
}

/** Creates the mailboxes. */
export function createMailboxes(parts: Parts): Mailboxes {
  const { store, clock, wakeups, limits, metrics } = parts
  const slots = createFairSlots({ capacity: limits.waitingRequests })

  return {
    async expect(party) {
      const view = await viewOf(store.read, party.pairingId)
      const isOwn = party.kind === 'agent' || view.claim?.accountId === party.by.accountId
      if (isOwn && isUsable(view, clock.now())) return
      if (isOwn || (await store.read.claims.hasClaimed(party.by.accountId, party.pairingId)))
        throw new ApiError('claim-ended')
      throw notFound()
    },

    post: (party, claimId, body) =>
      store.write(async (tx) => {
        const found = await tx.pairings.byId(party.pairingId)
        if (found === undefined) throw notFound()
        if (party.kind === 'claimant') await ownClaim(tx, party, claimId)
        const view = await endOverdue(parts, tx, found)
        const { claim } = view
        if (claim?.id !== claimId || !isUsable(view, clock.now())) throw new ApiError('claim-ended')
        await requireCapacity(tx, claim, body.length)
        const sequence = await tx.pairings.takeSequence(party.pairingId)
        await tx.claims.addMessage(claimId, body.length)
        await tx.mailbox.insert(party.pairingId, { sequence, claimId, body }, party.kind)
        tx.notify(pairingTopic(party.pairingId))
        return sequence
      }),

    async poll(party, poll, signal) {
      const subscription = wakeups.subscribe(pairingTopic(party.pairingId))
      try {
        const first = await check(party, poll)
        if (poll.waitMs === 0 || first.hasUpdate) return first.mailbox
        const { waitMs } = poll
        const { mailbox } = await inSlot(party, first, signal, (until) =>
          pollUntilUpdate(first, { clock, subscription, waitMs, signal: until, check: () => check(party, poll) }),
        )
        return mailbox
      } finally {
        subscription.close()
      }
    },
  }

  /** @throws {ApiError} mailbox-full, storage-full */
  async function requireCapacity(tx: Repositories, claim: StoredClaim, chars: number): Promise<void> {
    if (claim.messageCount >= MAILBOX_MAX_MESSAGES || claim.messageChars + chars > MAILBOX_MAX_CHARS) {
      throw new ApiError('mailbox-full')
    }
    if ((await tx.storedBytes.inMailboxes(claim.accountId)) + chars > limits.mailboxBytesPerAccount) {
      throw new ApiError('mailbox-full', 'This account’s pairings have reached their combined size limit.', {
        hint: 'Wait for other pairings to finish.',
      })
    }
    requireDiskSpace(parts, chars)
  }

  /** Runs a long poll in a fair slot. An agent whose machine is unclaimed counts as a new client. */
  async function inSlot(
    party: Party,
    { mailbox }: MailboxPoll,
    signal: AbortSignal,
    task: (signal: AbortSignal) => Promise<MailboxPoll>,
  ): Promise<MailboxPoll> {
    const moved = new AbortController()
    const isKnown = party.kind === 'claimant' || mailbox.claimant !== undefined
    const leave = slots.take({
      groups: groupsOf(party.address, isKnown),
      budgets: [{ name: nameOf(party), max: limits.waitingRequestsPerParty }],
      evict: () => moved.abort(),
    })
    if (leave === undefined) throw new ApiError('too-many-streams', undefined, { headers: { 'retry-after': '1' } })
    metrics.waiting(1)
    try {
      return await task(AbortSignal.any([signal, moved.signal]))
    } finally {
      leave()
      metrics.waiting(-1)
    }
  }

  async function check(party: Party, poll: Poll): Promise<MailboxPoll> {
    const view = await settledView(party.pairingId)
    const mailbox = await (party.kind === 'agent' ? readAsAgent(view, poll) : readAsClaimant(party, poll))
    const isOtherClaim =
      party.kind === 'agent' && poll.claimId !== undefined && poll.claimId !== mailbox.claimant?.claimId
    const isOtherState = poll.state !== undefined && poll.state !== mailbox.state
    return { mailbox, nextEnd: nextEndOf(view), hasUpdate: mailbox.messages.length > 0 || isOtherState || isOtherClaim }
  }

  async function settledView(pairingId: string): Promise<PairingView> {
    const view = await viewOf(store.read, pairingId)
    const overdue = overdueOf(view, clock.now())
    if (overdue === 'mailbox') throw notFound()
    if (overdue === undefined) return view
    // Read again: a new claim may have started, and it must not be expired instead of this one.
    return store.write(async (tx) => endOverdue(parts, tx, (await viewOf(tx, pairingId)).pairing))
  }

  async function viewOf(read: Repositories, pairingId: string): Promise<PairingView> {
    const pairing = await read.pairings.byId(pairingId)
    if (pairing === undefined) throw notFound()
    return readView(read, pairing)
  }

  async function readAsAgent({ pairing, claim }: PairingView, poll: Poll): Promise<Mailbox> {
    if (claim === undefined || (pairing.state !== 'claimed' && pairing.state !== 'completed')) {
      return { state: pairing.state, messages: [] }
    }
    const account = await store.read.accounts.byId(claim.accountId)
    return {
      state: pairing.state,
      claimant: { claimId: claim.id, accountId: claim.accountId, login: account?.login ?? '' },
      messages: await messagesFrom('claimant', claim, poll),
    }
  }

  async function readAsClaimant(party: Party & { readonly kind: 'claimant' }, poll: Poll): Promise<Mailbox> {
    const claim = await ownClaim(store.read, party, poll.claimId)
    const messages = await messagesFrom('agent', claim, poll)
    return { ...fateOf(claim), messages }
  }

  async function messagesFrom(sender: Sender, { id: claimId, pairingId }: StoredClaim, { after, reserve }: Poll) {
    const slice = { pairingId, claimId, sender, after }
    const { items, bytes } = fitResponse(await store.read.mailbox.sizes(slice, MAILBOX_MAX_MESSAGES))
    const last = items.at(-1)
    if (last === undefined) return []
    await reserve(bytes)
    return [...(await store.read.mailbox.read(slice, last.sequence))]
  }
}

interface MailboxPoll extends PollResult {
  readonly mailbox: Mailbox
}

/** Returns the budget name: one agent, or one account at one machine. */
function nameOf(party: Party): string {
  return party.kind === 'agent' ? party.pairingId : `${party.pairingId} ${party.by.accountId}`
}

function isUsable({ pairing, claim }: PairingView, now: number): boolean {
  if (claim === undefined) return false
  return pairing.state === 'claimed' || (pairing.state === 'completed' && pairing.expiresAt > now)
}

/** Returns the user's claim. @throws {ApiError} not-found unless it belongs to this user and pairing */
async function ownClaim(
  read: Repositories,
  party: Party & { readonly kind: 'claimant' },
  claimId: string | undefined,
): Promise<StoredClaim> {
  const claim = claimId === undefined ? undefined : await read.claims.byId(claimId)
  if (claim?.pairingId !== party.pairingId || claim.accountId !== party.by.accountId) throw notFound()
  return claim
}

/** Returns a claim's state for its claimant, without revealing later claims by others. */
function fateOf(claim: StoredClaim): Pick<Mailbox, 'state' | 'claimEnd'> {
  switch (claim.state) {
    case 'open':
      return { state: 'claimed' }
    case 'completed':
    case 'burned':
    case 'expired':
      return { state: claim.state }
    default:
      return { state: 'waiting', claimEnd: claim.state }
  }
}
