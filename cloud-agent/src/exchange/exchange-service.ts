import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { CloudsApi } from '@muster/protocol/api/clouds-api.ts'
import type { AgentExchangeAnswer } from '@muster/protocol/wire/cloud-agents.ts'
import { MAX_EXCHANGE_WAIT_MS } from '@muster/protocol/wire/orders.ts'
import type { Bell } from '@muster/runtime/async/bell.ts'
import { runUnless } from '@muster/runtime/async/run-unless.ts'
import { createPace } from '@muster/runtime/async/token-bucket.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { backoffMs } from '@muster/runtime/time/retry.ts'
import { type AgentNews, type Confirmed, type NextExchange, NOTHING_CONFIRMED, nextExchange } from './next-exchange.ts'

/** What the exchange needs. */
export interface ExchangeDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** With the token of this agent; another one after it has enrolled again. */
  readonly api: () => Pick<CloudsApi, 'exchange'>
  readonly news: () => AgentNews
  /** Rings when there may be news. */
  readonly changed: Bell
  /** Follows an answer. @returns whether all of it could be followed; else the coordinator is asked again later */
  readonly take: (answer: AgentExchangeAnswer, signal: AbortSignal) => Promise<boolean>
  /** Events up to this number have arrived. */
  readonly onEventsTold: (number: number) => void
  /** The coordinator does not know the token. @throws when the agent shall end */
  readonly onUnknown: () => Promise<void>
  readonly onContact: (isAnswered: boolean) => void
}

/** Between two requests with news, so that the steps of many machines do not each become one. */
const SHORTEST_GAP_MS = 500
/** One change often comes with others. */
const GATHER_MS = 100
/** A coordinator that was away finds its clouds again within seconds: there are few, and each asks once. */
const RETRY = { baseMs: 1_000, maxMs: 10_000 } as const
/** After an answer that a new question would not change. */
const REST_MS = 30_000
/** Limit for a coordinator that answers each request at once. */
const PACE = { burst: 60, perSecond: 1 } as const
const LONGEST_REST_MS = 60_000

/**
 * Keeps one request open at the coordinator: it carries what has changed, and brings deployments. News ends a request that
 * waits. While the coordinator is away, everything else of the agent goes on.
 */
export function createExchangeService(deps: ExchangeDeps): Service {
  const { clock, random, log, changed } = deps
  const pace = createPace(clock, PACE)
  let confirmed: Confirmed = NOTHING_CONFIRMED
  let failures = 0

  const confirm = (next: NextExchange) => {
    confirmed = next.confirmed
    const last = next.body.events.at(-1)
    if (last !== undefined) deps.onEventsTold(last.number)
  }

  const send = async (next: NextExchange, waitMs: number, signal: AbortSignal) => {
    await pace(signal)
    const answer = await deps.api().exchange({ ...next.body, waitMs }, { signal })
    if (failures > 0) log.info({}, 'the coordinator answers again')
    failures = 0
    deps.onContact(true)
    const isKept = answer.isFull !== true
    if (isKept) confirm(next)
    else log.warn({}, 'the disk of the coordinator is full; reporting again later')
    const isFollowed = await deps.take(answer, signal)
    // What cannot be kept or followed comes again at once, and is no better then.
    if (!isKept || !isFollowed) await clock.sleep(REST_MS, signal)
  }

  /** Waits for the coordinator, and for news of one's own. */
  const waitForOrders = async (next: NextExchange, signal: AbortSignal) => {
    const gathered = async (either: AbortSignal) => {
      await changed.rung(either)
      await clock.sleep(GATHER_MS, either)
    }
    const isOver = () => nextExchange(deps.news(), confirmed).isNews
    await runUnless((either) => send(next, MAX_EXCHANGE_WAIT_MS, either), { isOver, changed: gathered, signal })
  }

  const recover = async (error: unknown, signal: AbortSignal) => {
    if (!(error instanceof ApiError)) throw error
    // Other programs on the way may also ask for a password.
    if (error.code === 'not-signed-in') await deps.onUnknown()
    const isFull = error.code === 'too-many-streams'
    if (isFull) return clock.sleep(Math.min(error.retryAfterMs ?? REST_MS, LONGEST_REST_MS), signal)
    // Nobody knows whether it arrived, nor whether the coordinator still has what it knew.
    confirmed = NOTHING_CONFIRMED
    if (failures === 0) log.warn({ error }, 'the coordinator does not answer; trying again')
    failures += 1
    deps.onContact(false)
    const waitMs = error.retryAfterMs ?? backoffMs(failures - 1, RETRY, random)
    await clock.sleep(Math.min(waitMs, LONGEST_REST_MS), signal)
  }

  const turn = async (signal: AbortSignal) => {
    const next = nextExchange(deps.news(), confirmed)
    if (!next.isNews) return waitForOrders(next, signal)
    await send(next, 0, signal)
    await clock.sleep(SHORTEST_GAP_MS, signal)
  }

  return {
    name: 'exchange',
    async run({ signal, ready }) {
      ready()
      while (!signal.aborted) {
        try {
          await turn(signal).catch((error: unknown) => {
            signal.throwIfAborted()
            return recover(error, signal)
          })
        } catch (error) {
          if (!signal.aborted) throw error
        }
      }
    },
  }
}
