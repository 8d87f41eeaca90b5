import type { MachineClient } from '@muster/protocol/api/machine-client.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Mailbox, MailboxMessage } from '@muster/protocol/wire/machines/pairings.ts'
import type { TaskGroup } from '@muster/runtime/async/task-group.ts'
import { createPace } from '@muster/runtime/async/token-bucket.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { Static } from 'typebox'
import { callFailureOf } from './call-failure.ts'
import type { CallFailure } from './pairing-events.ts'

/** Duration of a long poll: the maximum that the coordinator allows. */
const LONG_POLL_MS = 25_000
/** Rate limit for polls. The burst covers a whole handshake. */
const POLL_PACE = { burst: 60, perSecond: 1 } as const

/** Dependencies and listeners of `createMailboxClient`. */
export interface MailboxDeps {
  readonly api: MachineClient
  readonly clock: Clock
  readonly random: Random
  readonly tasks: TaskGroup
  readonly onResponse: (
    pairingId: string,
    response: Mailbox,
    newMessages: readonly Static<typeof MailboxMessage>[],
  ) => void
  readonly onFailure: (pairingId: string, failure: CallFailure) => void
}

/** The mailbox of the current pairing at the coordinator. */
export interface MailboxClient {
  /** Switches to this pairing's mailbox and cancels any poll in flight. */
  open(pairingId: string, agentToken: Secret): void
  /** Polls once, canceling any poll in flight. */
  poll(pairingId: string, isProbe: boolean): void
  /** Cancels any poll in flight. */
  close(): void
}

interface Box {
  readonly pairingId: string
  readonly client: MachineClient
  seen: number
  state: Mailbox['state']
  /** ID of the claim in progress, as last seen. */
  claim: string | undefined
}

/** Creates a mailbox client. It sends nothing until `poll` is called. */
export function createMailboxClient(deps: MailboxDeps): MailboxClient {
  const pace = createPace(deps.clock, POLL_PACE)
  let box: Box | undefined
  let inFlight = new AbortController()

  async function fetchMessages(current: Box, isProbe: boolean, signal: AbortSignal): Promise<void> {
    await pace(signal)
    const { pairingId, seen, state, claim } = current
    try {
      const response = await current.client.pairings.messages(pairingId, {
        after: seen,
        waitMs: isProbe ? 0 : LONG_POLL_MS,
        state,
        ...(claim === undefined ? {} : { claim }),
        signal,
      })
      // Drop messages that were already seen, in case the coordinator repeats them.
      const newMessages = response.messages.filter((message) => message.sequence > seen).toSorted(bySequence)
      current.seen = newMessages.at(-1)?.sequence ?? seen
      current.state = response.state
      current.claim = response.claimant?.claimId
      deps.onResponse(pairingId, response, newMessages)
    } catch (error) {
      if (signal.aborted) return
      deps.onFailure(pairingId, callFailureOf(error, deps.random))
    }
  }

  function close(): void {
    inFlight.abort(new DOMException('the mailbox poll was canceled', 'AbortError'))
    inFlight = new AbortController()
  }

  return {
    open(pairingId, agentToken) {
      close()
      box = { pairingId, client: deps.api.withToken(agentToken), seen: 0, state: 'waiting', claim: undefined }
    },
    poll(pairingId, isProbe) {
      close()
      const current = box
      if (current?.pairingId !== pairingId) return
      const { signal } = inFlight
      deps.tasks.start((life) => fetchMessages(current, isProbe, AbortSignal.any([signal, life])))
    },
    close,
  }
}

function bySequence(left: { readonly sequence: number }, right: { readonly sequence: number }): number {
  return left.sequence - right.sequence
}
