import type { MachineStatus, PinRequestOutcome } from '@muster/protocol/wire/machines.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Report } from '../orders/exchange-service.ts'
import type { ClientPin } from './client-pin.ts'

/** Dependencies of `createPinRequests`. */
export interface PinRequestsDeps {
  readonly clock: Clock
  readonly log: Log
  /** Whether a context was ever applied to this machine, by its own memory. */
  readonly hadContext: () => Promise<boolean>
  readonly clientPin: Pick<ClientPin, 'isActive' | 'showRequested'>
  readonly onChange: () => void
}

/**
 * PINs that pages ask for. Anybody may have asked: such a request is signed by no client that the machine knows, and comes
 * by way of the coordinator. So a PIN is shown only on a machine that has nothing to lose yet.
 */
export interface PinRequests {
  /** Answers a request; once, however often it comes. */
  take(requestId: string): Promise<void>
  /** The report with what pages have to know of these requests. */
  addTo(report: Report): Report
}

/** With three guesses for each PIN: 216 guesses of 160,000 in a day. */
const MAX_PINS_PER_HOUR = 3
const HOUR_MS = 60 * 60_000

/** Requests for PINs while the agent runs. */
export function createPinRequests(deps: PinRequestsDeps): PinRequests {
  const { clock, clientPin } = deps
  let last: NonNullable<MachineStatus['pinRequests']>['last']
  let shownAt: readonly number[] = []

  async function answer(): Promise<PinRequestOutcome> {
    if (await deps.hadContext()) return 'had-context'
    if (clientPin.isActive()) return 'shown'
    const now = clock.monotonic()
    shownAt = shownAt.filter((at) => at > now - HOUR_MS)
    if (shownAt.length >= MAX_PINS_PER_HOUR) return 'too-often'
    shownAt = [...shownAt, now]
    clientPin.showRequested()
    return 'shown'
  }

  return {
    async take(requestId) {
      if (last?.id === requestId) return
      const outcome = await answer()
      deps.log.info({ requestId, outcome }, 'a page has asked for a PIN')
      last = { id: requestId, outcome }
      deps.onChange()
    },
    addTo({ token, status }) {
      const isUntouched = status.context === undefined && status.lastApply === undefined
      const isAccepted = isUntouched && last?.outcome !== 'had-context'
      const pinRequests = { isAccepted, ...(last === undefined ? {} : { last }) }
      return { token, status: { ...status, pinRequests } }
    },
  }
}
