import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { MachineClient } from '@muster/protocol/api/machine-client.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { EntryNotice } from '@muster/protocol/wire/entry-notices.ts'
import type { MachineStatus, ReportedContext } from '@muster/protocol/wire/machines.ts'
import { type ExchangeAnswer, MAX_EXCHANGE_WAIT_MS } from '@muster/protocol/wire/orders.ts'
import { runUnless } from '@muster/runtime/async/run-unless.ts'
import { createPace } from '@muster/runtime/async/token-bucket.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { backoffMs } from '@muster/runtime/time/retry.ts'
import { callFailureOf, troubleOf } from '../pairing/call-failure.ts'
import type { CallFailure } from '../pairing/pairing-events.ts'
import type { MachineOrders, OrderReport } from './machine-orders.ts'

/** Status of the machine, with the token that it reports with. */
export interface Report {
  readonly token: Secret
  readonly status: MachineStatus
}

/** Dependencies and listeners of `createExchangeService`. */
export interface ExchangeDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** Without a token. */
  readonly api: MachineClient
  /** Undefined while the machine is not paired. */
  readonly report: () => Report | undefined
  readonly orders: Pick<MachineOrders, 'hasAnswers' | 'report' | 'take'>
  /** Resolves when something may have changed. */
  readonly changed: (signal: AbortSignal) => Promise<void>
  readonly onReported: (failure: CallFailure | undefined) => void
  /** What there is to say about a context, if anything: told with each answer. */
  readonly onNotice: (notice: EntryNotice | undefined, context: ReportedContext | undefined) => void
  /** The owner asks for a PIN on the console; repeated until the status names the request. */
  readonly onPinRequest: (requestId: string) => Promise<void>
  /** The coordinator does not know the machine any more. */
  readonly onForgotten: () => void
}

/** Shortest time between two reports, so that the steps of an apply do not each become a request. */
const SHORTEST_GAP_MS = 500
const RETRY = { baseMs: 1_000, maxMs: 30_000 } as const
/** Limit for a coordinator that answers each request at once. */
const PACE = { burst: 60, perSecond: 1 } as const
/** Longest pause that the coordinator may ask for: below the time after which it shows the machine as silent. */
const LONGEST_REST_MS = 60_000
/** Time limit for the last exchange when the agent stops. */
const LAST_EXCHANGE_MS = 1_000

/** Stands for that of a coordinator that has taken the report and said nothing. */
const NO_ANSWER: ExchangeAnswer = { orders: [], keyrings: [] }

/**
 * Keeps one request open at the coordinator, which reports status and answers and brings orders. News is sent at once by a
 * request that does not wait; its answer confirms them.
 */
export function createExchangeService(deps: ExchangeDeps): Service {
  const { clock, orders } = deps
  const pace = createPace(clock, PACE)
  /** Last status that the coordinator has confirmed, as JSON. */
  let known = ''
  /** Time of the last report or failure. */
  let triedAt = Number.NEGATIVE_INFINITY
  let failures = 0
  /** The coordinator has no place for a waiting request until then. */
  let fullUntil = Number.NEGATIVE_INFINITY
  let token: Secret | undefined

  const isNews = (report: Report) => orders.hasAnswers() || JSON.stringify(report.status) !== known

  /** @returns undefined when the coordinator did not answer */
  async function exchange(report: Report, waitMs: number, signal: AbortSignal) {
    const sent: OrderReport = await orders.report()
    const { machines } = deps.api.withToken(report.token)
    try {
      const answer = await machines.exchange({ status: report.status, ...sent, waitMs }, { signal }).catch(withoutPlace)
      if (failures > 0) deps.log.info({}, 'the coordinator answers again')
      failures = 0
      known = JSON.stringify(report.status)
      if (waitMs === 0) triedAt = clock.monotonic()
      deps.onReported(undefined)
      return { answer, sent }
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof ApiError)) throw error
      triedAt = clock.monotonic()
      failed(error)
      return undefined
    }
  }

  /** Too many machines wait: the report has arrived, and the next exchange should come later. */
  function withoutPlace(error: unknown): ExchangeAnswer {
    if (!(error instanceof ApiError) || error.code !== 'too-many-streams') throw error
    fullUntil = clock.monotonic() + Math.min(error.retryAfterMs ?? RETRY.maxMs, LONGEST_REST_MS)
    return NO_ANSWER
  }

  function failed(error: ApiError): void {
    const { code, status } = error
    if (failures === 0) deps.log.warn({ code, status }, 'could not report to the coordinator')
    failures += 1
    if (status === 401 && callFailureOf(error, deps.random).kind === 'gone') {
      deps.log.error({ status }, 'the owner has removed this machine; its context stays as it is')
      deps.onForgotten()
      deps.onReported({ kind: 'gone' })
      return
    }
    deps.onReported({ kind: 'trouble', trouble: troubleOf(error), spread: deps.random.fraction() })
  }

  async function send(report: Report, waitMs: number, signal: AbortSignal): Promise<void> {
    const done = await exchange(report, waitMs, signal)
    if (done === undefined) return
    const { pinRequest, notice } = done.answer
    if (done.answer !== NO_ANSWER) deps.onNotice(notice, report.status.context)
    if (pinRequest !== undefined) await deps.onPinRequest(pinRequest)
    await orders.take(done.answer, done.sent)
  }

  /** Runs a task that waits, and ends it as soon as `isOver`. */
  const unless = (isOver: () => boolean, task: (signal: AbortSignal) => Promise<void>, signal: AbortSignal) =>
    runUnless(task, { isOver, changed: deps.changed, signal })

  /** Whether the last report was for another pairing. */
  const isOther = (report: Report | undefined) => report === undefined || token?.equals(report.token) !== true

  async function turn(signal: AbortSignal): Promise<void> {
    const report = deps.report()
    if (report === undefined) return deps.changed(signal)
    if (isOther(report)) {
      token = report.token
      failures = 0
      known = ''
      triedAt = Number.NEGATIVE_INFINITY
    }
    if (failures === 0 && !isNews(report)) {
      const hasNews = () => {
        const now = deps.report()
        return now === undefined || isOther(now) || isNews(now)
      }
      return unless(hasNews, (either) => waitForOrders(report, either), signal)
    }
    const gapMs = failures > 0 ? backoffMs(failures - 1, RETRY, deps.random) : SHORTEST_GAP_MS
    const dueInMs = triedAt + gapMs - clock.monotonic()
    if (dueInMs > 0) {
      const isOtherNow = () => isOther(deps.report())
      return unless(isOtherNow, (either) => clock.sleep(dueInMs, either), signal)
    }
    await pace(signal)
    await send(report, 0, signal)
  }

  async function waitForOrders(report: Report, signal: AbortSignal): Promise<void> {
    const restMs = fullUntil - clock.monotonic()
    if (restMs > 0) await clock.sleep(restMs, signal)
    await pace(signal)
    await send(report, MAX_EXCHANGE_WAIT_MS, signal)
  }

  return {
    name: 'exchange',
    async run({ signal, ready }) {
      ready()
      while (!signal.aborted) {
        try {
          await turn(signal)
        } catch (error) {
          if (!signal.aborted) throw error
        }
      }
      const last = deps.report()
      if (last === undefined || failures > 0 || !isNews(last)) return
      await exchange(last, 0, AbortSignal.timeout(LAST_EXCHANGE_MS)).catch((error: unknown) => {
        deps.log.debug({ error }, 'the last exchange failed')
      })
    },
  }
}
