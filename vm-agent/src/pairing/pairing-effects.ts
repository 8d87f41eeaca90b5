import type { MachineClient } from '@muster/protocol/api/machine-client.ts'
import type { MachineMessage } from '@muster/protocol/wire/pairing-messages.ts'
import type { MachineFacts } from '@muster/protocol/wire/pairings.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import type { TaskGroup } from '@muster/runtime/async/task-group.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { AgentError } from '../machine/agent-error.ts'
import { createClaimDesk } from './claim-desk.ts'
import { createCoordinatorCalls } from './coordinator-calls.ts'
import type { Happening, PairingDeps } from './machine-pairing.ts'
import { createMailbox } from './mailbox.ts'
import { createOutbox } from './outbox.ts'
import type { EffectOf, PairingEffect } from './pairing-events.ts'
import type { PairingState } from './pairing-state.ts'

/** Time limit for the last messages and the end of the PIN when the agent stops. */
const LAST_WORDS_MS = 2_000

/** Dependencies of `createEffects`. */
export interface EffectsDeps extends PairingDeps {
  readonly tasks: TaskGroup
  /** Takes events, and work that must come after the events taken before. */
  readonly dispatch: (item: Happening | (() => void)) => void
  /** Updates of the console. */
  readonly shows: {
    /** Without a skew, what is known of it stays. */
    facts(facts: MachineFacts, clockSkewMs?: number): void
    notice(text: string): void
  }
}

/** Does what the state machine wants done. */
export interface Effects {
  /** @param state - the state after the step: where secrets are, which effects do not carry */
  execute(effect: PairingEffect, state: PairingState): Promise<void>
  /** Sends the last messages, rejects the last claim if it failed, and ends the PIN at the coordinator. */
  lastWords(state: PairingState): Promise<void>
}

/** Effects on the world of `deps`. */
export function createEffects(deps: EffectsDeps): Effects {
  const { dispatch, tasks, shows } = deps
  const calls = createCoordinatorCalls(deps)
  const mailbox = createMailbox({
    ...deps,
    onAnswer(pairingId, answer, news) {
      dispatch({ type: 'polled', pairingId, mailbox: answer.state, claimant: answer.claimant })
      dispatch(() => {
        for (const { claimId, body } of news) desk.receive(claimId, body)
      })
    },
    onFailure: (pairingId, failure) => dispatch({ type: 'poll-failed', pairingId, failure }),
  })
  let current: { readonly pairingId: string; readonly client: MachineClient } | undefined
  // Connection of the last claim: its last messages may still be on their way when a new pairing has begun.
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
  const desk = createClaimDesk({ ...deps, outbox, emit: dispatch })
  tasks.start((signal) => outbox.run(signal))

  function request({ request: number }: EffectOf<'request'>): void {
    tasks.start(async (signal) => {
      const answer = await calls.issue(signal)
      const { facts } = answer
      if ('failure' in answer) {
        dispatch(() => shows.facts(facts))
        dispatch({ type: 'request-failed', request: number, failure: answer.failure })
        return
      }
      const { pairingId, pin, agentToken, verificationUrl, clockSkewMs } = answer.value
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
    desk.begin(pairingId, claimant, state.live.pin.secret)
  }

  function complete({ pairingId, claimId }: EffectOf<'complete'>): void {
    const client = current?.client
    if (client === undefined) return
    tasks.start(async (signal) => {
      const answer = await calls.complete(client, pairingId, claimId, signal)
      if ('failure' in answer) dispatch({ type: 'complete-failed', claimId, failure: answer.failure })
      else dispatch({ type: 'completed', claimId, machine: answer.value })
    })
  }

  /**
   * Calls for a pairing that may end meanwhile, one after the other: a claim has to be rejected before its PIN is burned, or
   * the claimant would not learn why.
   */
  let lastCall: Promise<void> = Promise.resolve()
  function callInTurn(pairingId: string, call: (client: MachineClient, signal: AbortSignal) => Promise<void>): void {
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

  /** A failure is said on the console, and given back. */
  async function store<T>(what: string, task: () => Promise<T>): Promise<T | AgentError> {
    try {
      return await task()
    } catch (error) {
      if (!(error instanceof AgentError)) throw error
      deps.log.error({ error }, `could not store ${what}`)
      shows.notice(`${error.message}. ${error.hint ?? ''}`.trim())
      return error
    }
  }

  /** Stores owner and clients, then answers the claimant, who waits for that. */
  async function remember({ claimId, machine, keyring }: EffectOf<'remember'>): Promise<void> {
    const stored = await store('the pairing', () => deps.remember(machine, keyring))
    const answer: MachineMessage =
      stored instanceof AgentError
        ? { type: 'closed', code: stored.code, message: stored.message }
        : { type: 'introduced', machineId: machine.machineId, keys: stored }
    desk.send(claimId, answer)
    desk.drop(claimId)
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
        return desk.drop(effect.claimId)
      case 'reject':
        return callInTurn(effect.pairingId, (client, signal) => calls.reject(client, effect.pairingId, effect, signal))
      case 'burn':
        return callInTurn(effect.pairingId, (client, signal) => calls.burn(client, effect.pairingId, signal))
      case 'complete':
        return complete(effect)
      case 'remember':
        return remember(effect)
      case 'forget':
        await store('the end of the pairing', deps.forget)
    }
  }

  async function lastWords(state: PairingState): Promise<void> {
    const limit = timeoutSignal(deps.clock, LAST_WORDS_MS)
    const isOver = aborted(limit.signal)
    mailbox.close()
    await Promise.race([Promise.all([outbox.flushed(), lastCall]), isOver])
    // A coordinator that is away would not hear it; the PIN is dead without this agent all the same.
    if ('live' in state && state.outage === undefined && current !== undefined) {
      const { client } = current
      await Promise.race([calls.burn(client, state.live.pairingId, limit.signal), isOver])
    }
    limit.cancel()
  }

  return { execute, lastWords }
}
