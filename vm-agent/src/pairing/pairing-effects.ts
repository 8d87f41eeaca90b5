import type { MachineClient } from '@muster/protocol/api/machine-client.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { StoredDataError } from '@muster/protocol/stored/stored-error.ts'
import type { MachineMessage } from '@muster/protocol/wire/machines/pairing-messages.ts'
import type { MachineFacts } from '@muster/protocol/wire/machines/pairings.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import type { TaskGroup } from '@muster/runtime/async/task-group.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { AgentError } from '../machine/agent-error.ts'
import { createClaimHandler } from './claim-handler.ts'
import { createCoordinatorCalls } from './coordinator-calls.ts'
import { createMailboxClient } from './mailbox.ts'
import { createOutbox } from './outbox.ts'
import type { PairingDeps, UntimedEvent } from './pairing-deps.ts'
import type { EffectOf, PairingEffect } from './pairing-events.ts'
import type { PairingState } from './pairing-state.ts'

/** Timeout for sending the final messages and revoking the PIN when the agent stops. */
const SHUTDOWN_TIMEOUT_MS = 2_000

/** Dependencies of `createEffects`. */
export interface EffectsDeps extends PairingDeps {
  readonly tasks: TaskGroup
  /** Queues an event, or a callback that must run after the events queued so far. */
  readonly dispatch: (item: UntimedEvent | (() => void)) => void
  /** Updates of the console. */
  readonly shows: {
    /** If `clockSkewMs` is omitted, the previous value is kept. */
    facts(facts: MachineFacts, clockSkewMs?: number): void
    notice(text: string): void
  }
}

/** Executes the state machine's effects. */
export interface Effects {
  /** @param state - the state after the step; it holds the secrets, which effects do not carry */
  execute(effect: PairingEffect, state: PairingState): Promise<void>
  /** Sends the last messages, rejects the last claim if it failed, and ends the PIN at the coordinator. */
  shutDown(state: PairingState): Promise<void>
}

/** Creates the effect executor. */
export function createEffects(deps: EffectsDeps): Effects {
  const { dispatch, tasks, shows } = deps
  const calls = createCoordinatorCalls(deps)
  const mailbox = createMailboxClient({
    ...deps,
    onResponse(pairingId, response, newMessages) {
      dispatch({ type: 'polled', pairingId, mailbox: response.state, claimant: response.claimant })
      dispatch(() => {
        for (const { claimId, body } of newMessages) claims.receive(claimId, body)
      })
    },
    onFailure: (pairingId, failure) => dispatch({ type: 'poll-failed', pairingId, failure }),
  })
  let current: { readonly pairingId: string; readonly client: MachineClient } | undefined
  // Connection of the last claim. Its final messages may still be in flight after a new pairing has started.
  let line: { readonly claimId: string; readonly pairingId: string; readonly client: MachineClient } | undefined
  const outbox = createOutbox({
    ...deps,
    post: async ({ claimId, body }, signal) => {
      if (line?.claimId !== claimId) return
      await line.client.pairings.post(line.pairingId, { claimId, body }, { signal })
    },
    onLost(claimId, error) {
      deps.log.warn({ claimId, code: error.code, status: error.status }, 'could not post a message to the claimant')
      dispatch({ type: 'handshake-ended', claimId, outcome: 'protocol' })
      dispatch({ type: 'bad-message', claimId })
    },
  })
  const claims = createClaimHandler({ ...deps, outbox, emit: dispatch })
  tasks.start((signal) => outbox.run(signal))

  function request({ request: number }: EffectOf<'request'>): void {
    tasks.start(async (signal) => {
      const response = await calls.issue(signal)
      const { facts } = response
      if ('failure' in response) {
        dispatch(() => shows.facts(facts))
        dispatch({ type: 'request-failed', request: number, failure: response.failure })
        return
      }
      const { pairingId, pin, agentToken, verificationUrl, clockSkewMs } = response.value
      dispatch(() => {
        current = { pairingId, client: deps.api.withToken(agentToken) }
        mailbox.open(pairingId, agentToken)
        shows.facts(facts, clockSkewMs)
      })
      dispatch({ type: 'issued', request: number, pairingId, pin, verificationUrl })
    })
  }

  function begin({ pairingId, claimant }: EffectOf<'begin-handshake'>, state: PairingState): void {
    if (!('live' in state) || current?.pairingId !== pairingId) return
    line = { claimId: claimant.claimId, ...current }
    claims.begin(pairingId, claimant, state.live.pin.secret)
  }

  function complete({ pairingId, claimId }: EffectOf<'complete'>): void {
    const client = current?.client
    if (client === undefined) return
    tasks.start(async (signal) => {
      const response = await calls.complete(client, pairingId, claimId, signal)
      if ('failure' in response) dispatch({ type: 'complete-failed', claimId, failure: response.failure })
      else dispatch({ type: 'completed', claimId, machine: response.value })
    })
  }

  /**
   * Serializes calls for a pairing. A claim must be rejected before its PIN is revoked, or the claimant would not get
   * the reason.
   */
  let lastCall: Promise<void> = Promise.resolve()
  function callSerialized(
    pairingId: string,
    call: (client: MachineClient, signal: AbortSignal) => Promise<void>,
  ): void {
    if (current?.pairingId !== pairingId) return
    const { client } = current
    const before = lastCall
    const { promise, resolve } = Promise.withResolvers<void>()
    lastCall = promise
    tasks.start(async (signal) => {
      await before
      await call(client, signal).finally(resolve)
    })
  }

  /** Shows a failure on the console and returns it. */
  async function store<T>(what: string, task: () => Promise<T>): Promise<T | AgentError | StoredDataError> {
    try {
      return await task()
    } catch (error) {
      if (!(error instanceof AgentError || error instanceof StoredDataError)) throw error
      deps.log.error({ error }, `could not store ${what}`)
      shows.notice(`${error.message}. ${error.hint ?? ''}`.trim())
      return error
    }
  }

  /** Stores the owner and clients, then sends the response that the claimant is waiting for. */
  async function remember({ claimId, machine, keyring }: EffectOf<'remember'>): Promise<void> {
    const stored = await store('the pairing', () => deps.remember(machine, keyring))
    const response: MachineMessage =
      stored instanceof CodedError
        ? { type: 'closed', code: stored.code, message: stored.message }
        : { type: 'introduced', machineId: machine.machineId, keys: stored }
    claims.send(claimId, response)
    claims.drop(claimId)
  }

  async function execute(effect: PairingEffect, state: PairingState): Promise<void> {
    switch (effect.type) {
      case 'request':
        return request(effect)
      case 'close-mailbox':
        return mailbox.close()
      case 'poll':
        return mailbox.poll(effect.pairingId, effect.isProbe)
      case 'begin-handshake':
        return begin(effect, state)
      case 'drop-keys':
        return claims.drop(effect.claimId)
      case 'reject':
        return callSerialized(effect.pairingId, (client, signal) =>
          calls.reject(client, effect.pairingId, effect, signal),
        )
      case 'burn':
        return callSerialized(effect.pairingId, (client, signal) => calls.burn(client, effect.pairingId, signal))
      case 'complete':
        return complete(effect)
      case 'remember':
        return remember(effect)
      case 'forget':
        await store('the removal of the pairing', deps.forget)
    }
  }

  async function shutDown(state: PairingState): Promise<void> {
    const limit = timeoutSignal(deps.clock, SHUTDOWN_TIMEOUT_MS)
    const isOver = aborted(limit.signal)
    mailbox.close()
    await Promise.race([Promise.all([outbox.flushed(), lastCall]), isOver])
    // Skip this during an outage. The PIN is useless without this agent anyway.
    if ('live' in state && state.outage === undefined && current !== undefined) {
      const { client } = current
      await Promise.race([calls.burn(client, state.live.pairingId, limit.signal), isOver])
    }
    limit.cancel()
  }

  return { execute, shutDown }
}
