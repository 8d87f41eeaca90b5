import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { MachineStatus, PinRequestOutcome } from '@muster/protocol/wire/machines/machines.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Report } from '../orders/exchange-service.ts'
import type { ClientPin } from './client-pin.ts'

/** Dependencies of `createPinRequests`. */
export interface PinRequestsDeps {
  readonly clock: Clock
  readonly log: Log
  /** Whether the machine's own records show that a context was ever applied. */
  readonly hadContext: () => Promise<boolean>
  readonly clientPin: Pick<ClientPin, 'isActive' | 'showRequested'>
  readonly onChange: () => void
}

/**
 * Handles PIN requests from the web UI. They arrive through the coordinator and are not signed by a trusted client, so
 * they are granted only on a machine that has never had a context.
 */
export interface PinRequests {
  /** Handles a request. Repeats of the same request are ignored. */
  take(requestId: string): Promise<void>
  /** Adds the state of PIN requests to a status report. */
  addTo(report: Report): Report
}

/**
 * Rate limit for requested PINs. At three attempts per PIN, it allows 216 guesses a day out of 160,000 possibilities.
 */
const MAX_PINS_PER_HOUR = 3

/** Creates the handler for PIN requests. */
export function createPinRequests(deps: PinRequestsDeps): PinRequests {
  const { clock, clientPin } = deps
  let last: NonNullable<MachineStatus['pinRequests']>['last']
  let shownAt: readonly number[] = []

  async function decide(): Promise<PinRequestOutcome> {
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
      const outcome = await decide()
      deps.log.info({ requestId, outcome }, 'PIN requested from the web UI')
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
