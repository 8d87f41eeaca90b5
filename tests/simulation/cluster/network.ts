import { MeshError } from '@muster/mesh/mesh-error.ts'
import type { ScaleRequest, ScaleResponse } from '@muster/protocol/wire/clusters/scaling.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { SCALE_REQUEST_TIMEOUT_MS } from '@muster/vm-agent/demand/peer-requests.ts'

/** How messages travel. Parts are from 0 to 1. */
export interface Travel {
  readonly lost: number
  /** Those that arrive once more, minutes later. */
  readonly repeated: number
  /** Those that arrive minutes late, when nobody waits for their answers any more. */
  readonly late: number
}

/** An agent that answers the head. @throws {MeshError} when it refuses */
export type ScaleHandler = (request: ScaleRequest) => ScaleResponse

/** Messages between the clouds of a cluster. */
export interface Network {
  /** Whether messages arrive that go this way. */
  isOpen(from: string, to: string): boolean
  cut(from: string, to: string): void
  heal(): void
  /**
   * @returns undefined after a refusal, or when the head has waited in vain
   * @throws the signal's reason
   */
  send(
    from: string,
    to: string,
    handle: ScaleHandler,
    request: ScaleRequest,
    signal: AbortSignal,
  ): Promise<ScaleResponse | undefined>
}

const LONGEST_WAY_MS = 400
const LATEST_MS = 300_000

/** @param travel - between clouds; inside of one, everything arrives */
export function createNetwork(clock: Clock, random: Random, travel: Travel): Network {
  const cuts = new Set<string>()
  const isOpen = (from: string, to: string) => cuts.size === 0 || !cuts.has(`${from} ${to}`)
  const happens = (part: number) => random.fraction() < part
  const inVain = (ms: number, signal: AbortSignal) => clock.sleep(ms, signal).then(() => undefined)
  /** Nobody hears of the answer, or that there is none. */
  const arriveLate = async (from: string, to: string, handle: ScaleHandler, request: ScaleRequest) => {
    await clock.sleep(random.integer(LATEST_MS))
    if (isOpen(from, to)) unlessRefused(handle, request)
  }

  return {
    isOpen,
    cut: (from, to) => void cuts.add(`${from} ${to}`),
    heal: () => cuts.clear(),
    async send(from, to, handle, request, signal) {
      const isFar = from !== to
      const arrives = (start: string, end: string) => isOpen(start, end) && !(isFar && happens(travel.lost))
      if (isFar && happens(travel.repeated)) void arriveLate(from, to, handle, request)
      if (isFar && happens(travel.late)) {
        void arriveLate(from, to, handle, request)
        return inVain(SCALE_REQUEST_TIMEOUT_MS, signal)
      }
      const wayMs = random.integer(LONGEST_WAY_MS)
      await clock.sleep(wayMs)
      if (!arrives(from, to)) return inVain(SCALE_REQUEST_TIMEOUT_MS - wayMs, signal)
      const response = unlessRefused(handle, request)
      signal.throwIfAborted()
      return response === undefined || arrives(to, from) ? response : inVain(SCALE_REQUEST_TIMEOUT_MS - wayMs, signal)
    },
  }
}

function unlessRefused(handle: ScaleHandler, request: ScaleRequest): ScaleResponse | undefined {
  try {
    return handle(request)
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    return undefined
  }
}
