import { Secret } from '@muster/protocol/secret.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { nextPairing } from '@muster/vm-agent/pairing/next-pairing.ts'
import type { PairingEffect, PairingEvent } from '@muster/vm-agent/pairing/pairing-events.ts'
import { type PairedMachine, type PairingState, unpairedState } from '@muster/vm-agent/pairing/pairing-state.ts'

/** An event without its time. */
export type UntimedEvent = PairingEvent extends infer E ? (E extends unknown ? Omit<E, 'at'> : never) : never

/** Feeds events to the state machine and records its effects. */
export interface Story {
  readonly state: PairingState
  /** Monotonic ms. */
  readonly at: number
  happen(event: UntimedEvent): readonly PairingEffect[]
  wait(ms: number): readonly PairingEffect[]
  /** Responds to the last PIN request and returns the pairing ID. */
  issue(): string
}

export const alice = { claimId: 'clm_1', accountId: 'acc_alice', login: 'alice' }

export const machine: PairedMachine = {
  machineId: 'mch_1',
  machineToken: new Secret('msm_token'),
  owner: { accountId: 'acc_alice', login: 'alice' },
}

/** The keyring of alice's account. */
export const keyring: Keyring = {
  accountId: 'acc_alice',
  version: 1,
  clients: [{ signing: 'k', sealing: 'age1', name: 'laptop', addedAt: '2026-11-22T10:00:00Z' }],
}

export const problem = { kind: 'problem', problem: { cause: 'refused', detail: 'no' }, spread: 0.5 } as const

export function createStory(from: PairingState = unpairedState): Story {
  let state = from
  let at = 1000
  let issued = 0
  const happen = (event: UntimedEvent) => {
    const step = nextPairing(state, { ...event, at } as PairingEvent)
    state = step.state
    return step.effects
  }
  return {
    get state() {
      return state
    },
    get at() {
      return at
    },
    happen,
    wait(ms) {
      at += ms
      return happen({ type: 'tick' })
    },
    issue() {
      issued += 1
      const pairingId = `pair_${issued}`
      const pin = { locator: 'WDJB', secret: new Secret(`MJ${issued}`) }
      const request = 'request' in state ? state.request : 0
      happen({ type: 'issued', request, pairingId, pin, verificationUrl: 'muster.example/pair' })
      return pairingId
    },
  }
}

/** A story in which a PIN is being shown. */
export function showingStory(): { readonly story: Story; readonly pairingId: string } {
  const story = createStory()
  story.happen({ type: 'start' })
  return { story, pairingId: story.issue() }
}

/** A claim that ends with a wrong PIN. */
export function guessWrong(story: Story, pairingId: string, claimId: string): readonly PairingEffect[] {
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: { ...alice, claimId } })
  return story.happen({ type: 'handshake-ended', claimId, outcome: 'wrong-pin' })
}

/** The claimant proves the PIN and sends a keyring. */
export function introduce(story: Story, of: Keyring = keyring): readonly PairingEffect[] {
  story.happen({ type: 'handshake-ended', claimId: alice.claimId, outcome: 'confirmed' })
  return story.happen({ type: 'introduced', claimId: alice.claimId, keyring: of })
}

/** A story whose machine belongs to alice. */
export function pairedStory(): { readonly story: Story; readonly pairingId: string } {
  const { story, pairingId } = showingStory()
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  introduce(story)
  story.happen({ type: 'completed', claimId: alice.claimId, machine })
  return { story, pairingId }
}

export function types(effects: readonly PairingEffect[]): readonly string[] {
  return effects.map((effect) => effect.type)
}
