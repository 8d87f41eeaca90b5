import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { MachineClient } from '@muster/protocol/api/machine-client.ts'
import { drawSecret, type Pin } from '@muster/protocol/pairing/pin.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { type IssuedPairing, type MachineFacts, PIN_LIFE_MS } from '@muster/protocol/wire/pairings.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { retry } from '@muster/runtime/time/retry.ts'
import type { NetworkFacts } from '../machine/network-facts.ts'
import { callFailureOf, failureOn } from './call-failure.ts'
import type { CallFailure } from './pairing-events.ts'
import type { PairedMachine } from './pairing-state.ts'

/** Dependencies of `createCoordinatorCalls`. */
export interface CoordinatorCallsDeps {
  readonly api: MachineClient
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly agentPublicKey: string
  readonly machineToken?: Secret
  readonly readMachineFacts: (signal: AbortSignal) => Promise<MachineFacts>
  readonly readNetwork: (signal: AbortSignal) => Promise<NetworkFacts>
}

/** A PIN as the coordinator issued it, with the half that it does not know. */
export interface IssuedPin {
  readonly pairingId: string
  readonly pin: Pin
  readonly agentToken: Secret
  readonly verificationUrl: string
  /** The coordinator's clock minus the wall clock here. */
  readonly clockSkewMs: number
}

/** The answer, or why there is none. */
export type Answered<T> = { readonly value: T } | { readonly failure: CallFailure }

/** Calls of an agent that is being paired, with their failures as values. */
export interface CoordinatorCalls {
  /** A failure comes with what the machine is now: it may have got an address meanwhile. */
  issue(signal: AbortSignal): Promise<Answered<IssuedPin> & { readonly facts: MachineFacts }>
  complete(
    client: MachineClient,
    pairingId: string,
    claimId: string,
    signal: AbortSignal,
  ): Promise<Answered<PairedMachine>>
  /** Rejects a failed claim. Gives up after a few tries: the coordinator ends the claim by itself. */
  reject(
    client: MachineClient,
    pairingId: string,
    claim: { readonly claimId: string; readonly reason: 'wrong-pin' | 'protocol' },
    signal: AbortSignal,
  ): Promise<void>
  /** Ends a pairing at the coordinator; likewise. */
  burn(client: MachineClient, pairingId: string, signal: AbortSignal): Promise<void>
}

const ATTEMPTS = 4
const BACKOFF = { baseMs: 300, maxMs: 3_000 } as const

/** The calls over a client. */
export function createCoordinatorCalls(deps: CoordinatorCallsDeps): CoordinatorCalls {
  async function answered<T>(call: () => Promise<T>, signal: AbortSignal): Promise<Answered<T>> {
    try {
      return { value: await call() }
    } catch (error) {
      signal.throwIfAborted()
      return { failure: callFailureOf(error, deps.random) }
    }
  }

  async function attempt(what: string, call: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const isRetryable = (error: unknown) => error instanceof ApiError && error.isTransient
    const { clock, random, log } = deps
    try {
      await retry(call, { attempts: ATTEMPTS, ...BACKOFF, clock, random, signal, isRetryable })
    } catch (error) {
      if (signal.aborted) return
      if (!(error instanceof ApiError)) throw error
      log.info({ code: error.code, status: error.status }, `could not ${what} at the coordinator`)
    }
  }

  async function issue(facts: MachineFacts, signal: AbortSignal): Promise<IssuedPin> {
    const issued = await deps.api.pairings.issue({ facts, agentPublicKey: deps.agentPublicKey }, { signal })
    return {
      pairingId: issued.pairingId,
      pin: { locator: issued.locator, secret: drawSecret(deps.random) },
      agentToken: new Secret(issued.agentToken),
      verificationUrl: issued.verificationUrl,
      clockSkewMs: skewOf(issued, deps.clock.now()),
    }
  }

  return {
    async issue(signal) {
      const facts = await deps.readMachineFacts(signal)
      const answer = await answered(() => issue(facts, signal), signal)
      if ('value' in answer) return { ...answer, facts }
      const { cards } = await deps.readNetwork(signal)
      return { failure: failureOn({ addresses: facts.addresses, cards }, answer.failure), facts }
    },
    complete: (client, pairingId, claimId, signal) =>
      answered(async () => {
        const { machineId, machineToken, owner } = await client.pairings.complete(pairingId, claimId, { signal })
        // Left out only for a machine that has one already.
        const token = machineToken === undefined ? deps.machineToken : new Secret(machineToken)
        if (token === undefined) throw new ApiError('bad-answer', 'The coordinator gave the machine no token')
        return { machineId, machineToken: token, owner }
      }, signal),
    reject: (client, pairingId, claim, signal) =>
      attempt('reject a claim', () => client.pairings.rejectClaim(pairingId, claim, { signal }), signal),
    burn: (client, pairingId, signal) =>
      attempt('end a PIN', () => client.pairings.burn(pairingId, { signal }), signal),
  }
}

/** From the end of the PIN, which the coordinator gives by its own clock. */
function skewOf(issued: IssuedPairing, now: number): number {
  return Date.parse(issued.expiresAt) - PIN_LIFE_MS - now
}
