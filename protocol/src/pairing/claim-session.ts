import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import { PairingError } from '../errors/coded-error.ts'
import type { Keyring } from '../wire/accounts/keyring.ts'
import type { ClaimantMessage, MachineMessage } from '../wire/machines/pairing-messages.ts'
import { createMachineChannel, type SealedChannel } from './channel.ts'
import { type AwaitingClaimantTag, checkClaimant, type HandshakeOptions, respondToClaimant } from './handshake.ts'

/** Result of one message of the claimant. */
export type SessionOutput =
  /** To be posted, base64url. */
  | { readonly type: 'reply'; readonly body: string }
  | { readonly type: 'outcome'; readonly outcome: 'confirmed' | 'wrong-pin' | 'protocol'; readonly reason: string }
  | { readonly type: 'introduced'; readonly keyring: Keyring }
  | { readonly type: 'bad-message'; readonly reason: string }

/**
 * The machine's side of one claim: the handshake, then the sealed channel. It holds the keys, so discard it when the
 * claim ends. Invalid input from the claimant never makes it throw.
 */
export interface ClaimSession {
  readonly claimId: string
  receive(body: string): readonly SessionOutput[]
  /**
   * Seals a message and encodes it as base64url. Messages must be sent in the order of these calls.
   * @throws {PairingError} too-large
   */
  seal(message: MachineMessage): string
}

type Channel = SealedChannel<MachineMessage, ClaimantMessage>

type Stage =
  | { readonly name: 'start' }
  | { readonly name: 'check'; readonly awaiting: AwaitingClaimantTag }
  | { readonly name: 'open'; readonly channel: Channel }
  /** Keeps the channel, if there is one, for the final message to the claimant. */
  | { readonly name: 'over'; readonly channel: Channel | undefined }

/** Begins the machine's side of a claim. */
export function createClaimSession(options: HandshakeOptions): ClaimSession {
  let stage: Stage = { name: 'start' }
  let lastBody: string | undefined

  function shakeHands(body: string): readonly SessionOutput[] {
    if (stage.name === 'start') {
      const { send, next } = respondToClaimant(options, decodeBase64url(body))
      stage = { name: 'check', awaiting: next }
      return [{ type: 'reply', body: encodeBase64url(send) }]
    }
    if (stage.name !== 'check') return []
    const { send, next } = checkClaimant(stage.awaiting, decodeBase64url(body))
    stage = { name: 'open', channel: createMachineChannel(next) }
    return [
      { type: 'reply', body: encodeBase64url(send) },
      { type: 'outcome', outcome: 'confirmed', reason: '' },
    ]
  }

  return {
    claimId: options.binding.claimId,
    receive(body) {
      // Ignore a retransmission. Two different messages are never identical.
      if (body === lastBody) return []
      lastBody = body
      try {
        if (stage.name !== 'open') return shakeHands(body)
        return [{ type: 'introduced', keyring: stage.channel.open(decodeBase64url(body)).keyring }]
      } catch (error) {
        if (!(error instanceof PairingError)) throw error
        const channel = stage.name === 'open' ? stage.channel : undefined
        stage = { name: 'over', channel }
        if (channel !== undefined) return [{ type: 'bad-message', reason: error.code }]
        const outcome = error.code === 'pin-wrong' ? 'wrong-pin' : 'protocol'
        return [{ type: 'outcome', outcome, reason: error.message }]
      }
    },
    seal(message) {
      const channel = 'channel' in stage ? stage.channel : undefined
      if (channel === undefined) throw new PairingError('protocol', 'The channel of this claim is not open')
      return encodeBase64url(channel.seal(message))
    },
  }
}
