import type { Static } from 'typebox'
import type { ApiClient } from '../api/client.ts'
import { withRetries } from '../api/with-retries.ts'
import { PairingError } from '../errors/coded-error.ts'
import type { OwnerClient } from '../orders/client.ts'
import { type OwnedMachine, openMachine } from '../orders/owned-machine.ts'
import type { PollClock, RandomBytes } from '../ports.ts'
import type { ClaimantMessage, Closed, Introduced, MachineMessage } from '../wire/pairing-messages.ts'
import type { Claim } from '../wire/pairings.ts'
import { createClaimantChannel, type SealedChannel } from './channel.ts'
import { confirmMachine, finishClaimant, startClaimant } from './handshake.ts'
import { type ClaimantMailbox, createClaimantMailbox } from './mailbox.ts'
import type { Pin } from './pin.ts'

/** Dependencies of `claimMachine`. */
export interface ClaimOptions {
  /** Client of a signed-in person, or with a token that may `pairings:claim`. */
  readonly api: ApiClient
  readonly pin: Pin
  readonly random: RandomBytes
  readonly clock: PollClock
  /** Ends whatever the claim is doing. */
  readonly signal: AbortSignal
  /** Longest wait for the machine, also when it looks or plans later. @default 60000 */
  readonly silenceMs?: number
  /** Longest wait for a sign of life while it applies: one script may run for long. @default 3900000 */
  readonly applySilenceMs?: number
}

/** A claimed machine: `connect`, then `introduce`. One call at a time; after a failure only `close` is useful. */
export interface ClaimedMachine {
  /** Facts to show before connecting: is this the screen in front of you? */
  readonly claim: Claim
  /** Proves the PIN to each other. @throws {PairingError} pin-wrong, declined, machine-silent, ended, protocol */
  connect(): Promise<void>
  /**
   * Makes this client known to the machine, which obeys its orders from now on: the pairing has done its work.
   *
   * @throws {PairingError} ended, machine-silent, protocol, forged
   */
  introduce(client: OwnerClient): Promise<OwnedMachine>
  /** Gives an unfinished claim up. Never fails: the claim ends by itself soon. */
  close(): Promise<void>
}

/** A handshake takes seconds; a machine that needs more has gone. */
export const DEFAULT_SILENCE_MS = 60_000

/**
 * Claims the machine that shows a PIN. Only the locator leaves this side.
 *
 * @throws {ApiError} pin-unknown - no machine shows it now; slow-down - too many tries
 */
export async function claimMachine(options: ClaimOptions): Promise<ClaimedMachine> {
  const { api, pin, signal, clock } = options
  const claim = await api.pairings.claim(pin.locator, { signal })
  const mailbox = createClaimantMailbox({ pairings: api.pairings, claim, clock })
  const silenceMs = options.silenceMs ?? DEFAULT_SILENCE_MS
  let talk: Talk | undefined
  let isIntroduced = false

  function opened(): Talk {
    if (talk === undefined) throw new Error('connect() comes first')
    return talk
  }

  return {
    claim,
    async connect() {
      const keys = await shakeHands(options, claim, mailbox, silenceMs)
      talk = createTalk(createClaimantChannel(keys), mailbox, signal)
    },
    async introduce(client) {
      // From here on the machine may have an owner, whether its answer arrives or not.
      isIntroduced = true
      await opened().say({ type: 'introduce', keyring: client.keyring() })
      const answer = await opened().hear(silenceMs)
      const keys = { accountId: client.accountId, machineId: answer.machineId, ...answer.keys }
      // Handed over with the PIN proved; the coordinator has named the signing key before, and could have named another.
      if (keys.signing !== claim.agentPublicKey) throw otherMachine()
      await withRetries(() => client.publishMachine(keys, signal), clock, signal)
      return openMachine(client, keys, { clock, signal, ...patienceOf(options) })
    },
    async close() {
      if (isIntroduced || mailbox.isCompleted()) return
      await api.pairings.unclaim(claim.pairingId, claim.claimId).catch(() => undefined)
    },
  }
}

function patienceOf({ silenceMs, applySilenceMs }: ClaimOptions) {
  return {
    ...(silenceMs === undefined ? {} : { silenceMs }),
    ...(applySilenceMs === undefined ? {} : { applySilenceMs }),
  }
}

/** Messages of the sealed channel, sent and received. */
interface Talk {
  say(message: ClaimantMessage): Promise<void>
  /** @throws {PairingError} ended - the machine could not remember this client */
  hear(silenceMs: number): Promise<Static<typeof Introduced>>
}

function createTalk(
  channel: SealedChannel<ClaimantMessage, MachineMessage>,
  mailbox: ClaimantMailbox,
  signal: AbortSignal,
): Talk {
  return {
    say: (message) => mailbox.send(channel.seal(message), signal),
    async hear(silenceMs) {
      const message = channel.open(await mailbox.receive(silenceMs, signal))
      if (message.type === 'closed') throw closedBy(message)
      return message
    },
  }
}

async function shakeHands(options: ClaimOptions, claim: Claim, mailbox: ClaimantMailbox, silenceMs: number) {
  const { pin, random, signal } = options
  const started = startClaimant({ binding: claim, secret: pin.secret, random })
  await mailbox.send(started.send, signal)
  const confirmed = confirmMachine(started.next, await mailbox.receive(silenceMs, signal))
  await mailbox.send(confirmed.send, signal)
  return finishClaimant(confirmed.next, await mailbox.receive(silenceMs, signal))
}

function closedBy({ code, message }: Static<typeof Closed>): PairingError {
  return new PairingError('ended', `The machine has ended the conversation: ${message}`, {
    hint: 'Look at its console. When that is mended, run "muster-agent pair --add" there as root, and type the PIN.',
    details: { code },
  })
}

function otherMachine(): PairingError {
  return new PairingError('forged', 'The machine has another key than the coordinator said', {
    hint: 'Do not use it: somebody may stand between you and the machine. Ask who runs the coordinator.',
  })
}
