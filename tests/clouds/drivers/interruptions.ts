import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ClientRequest, IncomingMessage } from 'node:http'

type Run = (signal: AbortSignal) => Promise<unknown>
interface Exchange {
  readonly request: ClientRequest
  readonly response: IncomingMessage
}

const CHANNEL = 'http.client.response.finish'

/** Aborts a run once the cloud has carried out a request, before the response is read. @returns whether it did */
async function interruptWhen(isDue: (exchange: Exchange) => boolean, run: Run): Promise<boolean> {
  const controller = new AbortController()
  const { signal } = controller
  const onResponse = (exchange: unknown) => !signal.aborted && isDue(exchange as Exchange) && controller.abort()
  subscribe(CHANNEL, onResponse)
  try {
    await run(signal)
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    unsubscribe(CHANNEL, onResponse)
  }
  return signal.aborted
}

/** Interrupts a run at one request, counted from 1. @returns false if it has fewer */
export function interruptAt(step: number, run: Run): Promise<boolean> {
  let count = 0
  return interruptWhen(() => ++count === step, run)
}

/** Interrupts a run at each new kind of change, and starts over until it completes. @returns how often */
export async function interruptEachStep(run: Run): Promise<number> {
  const seen = new Set<string>()
  const isNew = ({ request, response }: Exchange) => {
    // Each attempt issues another credential.
    const path = request.path.replace(/(credentials|certificates)\b.*/, '$1')
    const key = `${request.method} ${path} ${request.getHeader('content-length')} ${response.statusCode}`
    if (request.method === 'GET' || path.endsWith('/tokens') || seen.has(key)) return false
    seen.add(key)
    return true
  }
  while (await interruptWhen(isNew, run));
  return seen.size
}
