import type { Static } from 'typebox'
import type { PollClock } from '../ports.ts'
import type { MachineKeys } from '../wire/keyring.ts'
import type { ContextReference } from '../wire/machines.ts'
import type { Finished, OrderRequest, Planned, Progress, Refused, View, ViewPart } from '../wire/order-messages.ts'
import type { ParameterRecord } from '../wire/parameters.ts'
import type { OwnerClient } from './client.ts'
import { OrderError } from './order-error.ts'
import { sendOrder } from './send-order.ts'

/** A context for a machine, opened if it was sealed. */
export interface Proposal {
  readonly context: ContextReference
  readonly text: string
  /** The machine refuses it with warnings too. */
  readonly isStrict: boolean
  /** Values for its parameters; the machine has those of earlier versions. */
  readonly parameters?: ParameterRecord
}

/** A step of applying. */
export type ProgressStep = Static<typeof Progress>
/** The end of applying. */
export type FinishedApply = Static<typeof Finished>

/** Dependencies and patience of `openMachine`. */
export interface MachineOptions {
  readonly clock: PollClock
  readonly signal: AbortSignal
  /** Longest wait for the machine to look or plan. @default 60000 */
  readonly silenceMs?: number
  /** Longest wait for a sign of life while it applies: one script may run for long. @default 3900000 */
  readonly applySilenceMs?: number
}

/**
 * A machine as its owner speaks with it. Every call may fail with an `OrderError`: machine-silent, forged, protocol; what
 * changes the machine also with refused, whose `details.reason` is the machine's code.
 */
export interface OwnedMachine {
  readonly machineId: string
  /** Reads its present state. */
  look(parts?: readonly ViewPart[]): Promise<View>
  /** Plans a context there. */
  plan(proposal: Proposal): Promise<Planned | Refused>
  /** Applies what was planned with this ticket. */
  apply(ticket: string, onProgress: (step: ProgressStep) => void): Promise<FinishedApply>
  /** Takes the last apply back. @param ticket - of a view */
  undo(ticket: string, isForced: boolean, onProgress: (step: ProgressStep) => void): Promise<FinishedApply>
  /** Lets it take new versions of its context by itself, or not. @param ticket - of a view */
  follow(ticket: string, isFollowing: boolean): Promise<View>
}

/** Looking and planning take seconds; a machine that needs more has gone. */
const DEFAULT_SILENCE_MS = 60_000
/** A script may run an hour; a little more. */
const DEFAULT_APPLY_SILENCE_MS = 65 * 60_000

/** The machine with these keys. Nothing is sent before the first call. */
export function openMachine(client: OwnerClient, keys: MachineKeys, options: MachineOptions): OwnedMachine {
  const silenceMs = options.silenceMs ?? DEFAULT_SILENCE_MS
  const applySilenceMs = options.applySilenceMs ?? DEFAULT_APPLY_SILENCE_MS
  const ask = (request: OrderRequest, patienceMs: number) =>
    sendOrder(client, keys, request, { ...options, silenceMs: patienceMs })

  async function carryOut(request: OrderRequest, onProgress: (step: ProgressStep) => void): Promise<FinishedApply> {
    for await (const reply of ask(request, applySilenceMs)) {
      if (reply.type === 'progress') onProgress(reply)
      else if (reply.type === 'finished') return reply
      else throw unfit(reply)
    }
    throw cutShort()
  }

  async function view(request: OrderRequest): Promise<View> {
    for await (const reply of ask(request, silenceMs)) {
      if (reply.type === 'view') return reply
      throw unfit(reply)
    }
    throw cutShort()
  }

  return {
    machineId: keys.machineId,
    look: (parts = []) => view({ type: 'look', parts: [...parts] }),
    async plan(proposal) {
      for await (const reply of ask({ type: 'plan', ...proposal }, silenceMs)) {
        if (reply.type === 'planned' || reply.type === 'refused') return reply
        throw unfit(reply)
      }
      throw cutShort()
    },
    apply: (ticket, onProgress) => carryOut({ type: 'apply', ticket }, onProgress),
    undo: (ticket, isForced, onProgress) => carryOut({ type: 'undo', ticket, isForced }, onProgress),
    follow: (ticket, isFollowing) => view({ type: 'follow', ticket, isFollowing }),
  }
}

/** The error for a reply that does not answer what was asked; most often the machine has refused. */
function unfit(reply: { readonly type: string } | Refused): OrderError {
  if ('code' in reply) {
    const { code, message, hint } = reply
    return new OrderError('refused', message, { ...(hint === undefined ? {} : { hint }), details: { reason: code } })
  }
  return new OrderError('protocol', `The machine sent an unexpected answer: ${reply.type}`, {
    hint: 'Try again; if it happens again, update the older of agent and command line or page.',
  })
}

function cutShort(): OrderError {
  return new OrderError('protocol', 'The answer of the machine is incomplete', {
    hint: 'Look at the machine, then try again.',
  })
}
