import { MeshError } from '@muster/mesh/mesh-error.ts'
import type { ScaleRequest, ScaleResponse } from '@muster/protocol/wire/clusters/scaling.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { SCALE_REQUEST_TIMEOUT_MS } from '@muster/vm-agent/demand/peer-requests.ts'

/** Message fault rates, each from 0 to 1. */
export interface Travel {
  readonly lost: number
  /** Fraction of messages that are delivered again minutes later. */
  readonly repeated: number
  /** Fraction of messages that arrive minutes late, after the sender has timed out. */
  readonly late: number
}

/** An agent's handler for the head's requests. @throws {MeshError} if it refuses the request */
export type ScaleHandler = (request: ScaleRequest) => ScaleResponse

/** The network between a cluster's clouds. */
export interface Network {
  /** Whether messages are delivered in this direction. */
  isOpen(from: string, to: string): boolean
  cut(from: string, to: string): void
  heal(): void
  /** @returns undefined after a refusal or a timeout @throws the signal's reason */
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

/** @param travel - fault rates between clouds; messages within a cloud always arrive */
export function createNetwork(clock: Clock, random: Random, travel: Travel): Network {
  const cuts = new Set<string>()
  const isOpen = (from: string, to: string) => cuts.size === 0 || !cuts.has(`${from} ${to}`)
  const happens = (part: number) => random.fraction() < part
  const inVain = (ms: number, signal: AbortSignal) => clock.sleep(ms, signal).then(() => undefined)
  /** Delivers a request late and discards the response. */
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
