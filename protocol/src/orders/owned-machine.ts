import type { Static } from 'typebox'
import type { PollClock } from '../ports.ts'
import type { MachineKeys } from '../wire/accounts/keyring.ts'
import type { ParameterRecord } from '../wire/contexts/parameters.ts'
import type { HostPlan, Loan } from '../wire/hosts/hosting.ts'
import type { ContextReference } from '../wire/machines/machines.ts'
import type {
  Decision,
  Finished,
  HistoryEntry,
  OrderRequest,
  Planned,
  Progress,
  Refused,
  View,
  ViewPart,
} from '../wire/orders/order-messages.ts'
import type { OwnerClient } from './client.ts'
import { OrderError } from './order-error.ts'
import { sendOrder } from './send-order.ts'

/** A context to send to a machine, as plain text. */
export interface Proposal {
  readonly context: ContextReference
  readonly text: string
  /** If true, the machine rejects the context even for warnings. */
  readonly isStrict: boolean
  /** Parameter values. The machine keeps those from earlier versions. */
  readonly parameters?: ParameterRecord
  /** Whether to plan a full repair, which also restores what has changed on the machine. @default false */
  readonly isForced?: boolean
}

/** A progress update during an apply. */
export type ProgressStep = Static<typeof Progress>
/** The result of an apply. */
export type FinishedApply = Static<typeof Finished>

/** Dependencies and timeouts of `openMachine`. */
export interface MachineOptions {
  readonly clock: PollClock
  readonly signal: AbortSignal
  /** Response timeout for inspecting and planning. @default 60000 */
  readonly silenceMs?: number
  /** Timeout between progress updates during an apply, where one script may run for a long time. @default 3900000 */
  readonly applySilenceMs?: number
}

/**
 * Remote control of one machine. Any call may throw an `OrderError`: machine-silent, forged or protocol. Calls that
 * change the machine may also throw refused, with the machine's code in `details.reason`.
 */
export interface OwnedMachine {
  readonly machineId: string
  /** The machine's signing key. */
  readonly key: string
  /** Reads the machine's current state. */
  inspect(parts?: readonly ViewPart[]): Promise<View>
  /** Plans a context on the machine. */
  plan(proposal: Proposal): Promise<Planned | Refused>
  /** Plans the switch to the machine's previous context. @throws {OrderError} refused */
  planUndo(): Promise<Planned>
  /** Applies the plan that this ticket belongs to. */
  apply(
    ticket: string,
    onProgress: (step: ProgressStep) => void,
    decisions?: readonly Decision[],
  ): Promise<FinishedApply>
  /** Stops the apply in progress, and waits for its rollback. @returns its result; undefined if none was running */
  cancel(): Promise<HistoryEntry | undefined>
  /** Turns automatic updates of the machine's context on or off. @param ticket - from a view */
  follow(ticket: string, isFollowing: boolean): Promise<View>
  /** Checks whether the machine can run a worker of a cluster, without changing it. @param uids - of the cluster's users */
  planServe(uids: readonly number[]): Promise<HostPlan>
  /** Lends the machine to the clusters of a cloud agent. */
  serve(loan: Loan): Promise<void>
}

/** Default response timeout. Inspecting and planning take seconds, so a slower machine is offline. */
const DEFAULT_SILENCE_MS = 60_000
/** Default timeout during an apply: slightly more than the one hour that a silent step may take. */
const DEFAULT_APPLY_SILENCE_MS = 65 * 60_000
/** Polling interval while a canceled apply rolls back. */
const CANCEL_POLL_MS = 2000

/** Creates a remote control for the machine with these keys. Nothing is sent before the first call. */
export function openMachine(client: OwnerClient, keys: MachineKeys, options: MachineOptions): OwnedMachine {
  const silenceMs = options.silenceMs ?? DEFAULT_SILENCE_MS
  const applySilenceMs = options.applySilenceMs ?? DEFAULT_APPLY_SILENCE_MS
  const sendRequest = (request: OrderRequest, timeoutMs: number) =>
    sendOrder(client, keys, request, { ...options, silenceMs: timeoutMs })

  async function carryOut(request: OrderRequest, onProgress: (step: ProgressStep) => void): Promise<FinishedApply> {
    for await (const reply of sendRequest(request, applySilenceMs)) {
      if (reply.type === 'progress') onProgress(reply)
      else if (reply.type === 'finished') return reply
      else throw unexpectedResponse(reply)
    }
    throw cutShort()
  }

  async function view(request: OrderRequest): Promise<View> {
    for await (const reply of sendRequest(request, silenceMs)) {
      if (reply.type === 'view') return reply
      throw unexpectedResponse(reply)
    }
    throw cutShort()
  }

  async function plan(request: OrderRequest): Promise<Planned | Refused> {
    for await (const reply of sendRequest(request, silenceMs)) {
      if (reply.type === 'planned' || reply.type === 'refused') return reply
      throw unexpectedResponse(reply)
    }
    throw cutShort()
  }

  return {
    machineId: keys.machineId,
    key: keys.signing,
    inspect: (parts = []) => view({ type: 'inspect', parts: [...parts] }),
    plan: (proposal) => plan({ type: 'plan', ...proposal }),
    async planUndo() {
      const reply = await plan({ type: 'plan-undo' })
      if (reply.type === 'refused') throw unexpectedResponse(reply)
      return reply
    },
    apply: (ticket, onProgress, decisions = []) =>
      carryOut({ type: 'apply', ticket, ...(decisions.length > 0 && { decisions: [...decisions] }) }, onProgress),
    async cancel() {
      const { isApplying, ticket } = await view({ type: 'inspect', parts: [] })
      if (!isApplying) return undefined
      let current = await view({ type: 'cancel', ticket })
      while (current.isApplying) {
        await options.clock.sleep(CANCEL_POLL_MS, options.signal)
        current = await view({ type: 'inspect', parts: [] })
      }
      return (await view({ type: 'inspect', parts: ['history'] })).history?.[0]
    },
    follow: (ticket, isFollowing) => view({ type: 'follow', ticket, isFollowing }),
    async planServe(uids) {
      const { hosting } = await view({ type: 'plan-serve', uids: [...uids] })
      if (hosting === undefined) throw cutShort()
      return hosting
    },
    async serve(loan) {
      const { ticket } = await view({ type: 'inspect', parts: [] })
      await view({ type: 'serve', ticket, loan })
    },
  }
}

/** Converts a reply of the wrong type, usually a rejection, into an error. */
export function unexpectedResponse(reply: { readonly type: string } | Refused): OrderError {
  if ('code' in reply) {
    const { code, message, hint } = reply
    return new OrderError('refused', message, { ...(hint === undefined ? {} : { hint }), details: { reason: code } })
  }
  return new OrderError('protocol', `The machine sent an unexpected response: ${reply.type}`, {
    hint: 'Try again. If it keeps happening, update the agent or this client, whichever is older.',
  })
}

/** The error for an order whose replies ended too early. */
export function cutShort(): OrderError {
  return new OrderError('protocol', "The machine's response is incomplete", {
    hint: 'Check the machine, then try again.',
  })
}

/** Formats a context as `NAME@VERSION`. */
export function nameOf({ context }: Pick<Proposal, 'context'>): string {
  return context.version === undefined ? context.name : `${context.name}@${context.version}`
}
