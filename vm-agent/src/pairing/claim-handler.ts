import { type ClaimSession, createClaimSession, type SessionOutput } from '@muster/protocol/pairing/claim-session.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import type { MachineMessage } from '@muster/protocol/wire/machines/pairing-messages.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { Outbox } from './outbox.ts'
import type { Claimant } from './pairing-state.ts'

/** State machine events that a claimant causes, without timestamps. */
export type ClaimEvent =
  | {
      readonly type: 'handshake-ended'
      readonly claimId: string
      readonly outcome: 'confirmed' | 'wrong-pin' | 'protocol'
    }
  | { readonly type: 'introduced'; readonly claimId: string; readonly keyring: Keyring }
  | { readonly type: 'bad-message'; readonly claimId: string }

/** Dependencies of `createClaimHandler`. */
export interface ClaimHandlerDeps {
  readonly random: Random
  readonly log: Log
  /** This agent's public key, in wire format. */
  readonly agentPublicKey: string
  readonly outbox: Outbox
  readonly emit: (event: ClaimEvent) => void
}

/** Handles the encrypted exchange with one claimant at a time, and holds that claim's keys. */
export interface ClaimHandler {
  begin(pairingId: string, claimant: Claimant, secret: Secret): void
  receive(claimId: string, body: string): void
  send(claimId: string, message: MachineMessage): void
  /** Forgets the keys of a claim. */
  drop(claimId: string): void
}

/** Creates a handler with no active claim. */
export function createClaimHandler(deps: ClaimHandlerDeps): ClaimHandler {
  let session: ClaimSession | undefined

  function handle(claimId: string, output: SessionOutput): void {
    switch (output.type) {
      case 'reply':
        put(claimId, output.body)
        return
      case 'outcome':
        if (output.outcome !== 'confirmed') deps.log.warn({ claimId, outcome: output.outcome }, output.reason)
        deps.emit({ type: 'handshake-ended', claimId, outcome: output.outcome })
        return
      case 'introduced':
        deps.emit({ type: 'introduced', claimId, keyring: output.keyring })
        return
      case 'bad-message':
        deps.log.warn({ claimId, reason: output.reason }, 'invalid message from the claimant')
        deps.emit({ type: 'bad-message', claimId })
    }
  }

  function put(claimId: string, body: string): void {
    if (!deps.outbox.put({ claimId, body })) deps.emit({ type: 'bad-message', claimId })
  }

  return {
    begin(pairingId, claimant, secret) {
      const { claimId, accountId } = claimant
      const binding = { pairingId, claimId, accountId, agentPublicKey: deps.agentPublicKey }
      session = createClaimSession({ binding, secret, random: deps.random })
    },
    receive(claimId, body) {
      if (session?.claimId !== claimId) return
      for (const output of session.receive(body)) handle(claimId, output)
    },
    send(claimId, message) {
      if (session?.claimId === claimId) put(claimId, session.seal(message))
    },
    drop(claimId) {
      if (session?.claimId === claimId) session = undefined
    },
  }
}
