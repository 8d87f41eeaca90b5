import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { SealRequest, SealResponse } from './seal-messages.ts'
import workerUrl from './seal-worker.ts?worker&url'

/** A worker request before its ID is assigned. */
type SealInput = SealRequest extends infer R ? (R extends SealRequest ? Omit<R, 'id'> : never) : never

interface Waiting {
  resolve(text: string): void
  reject(error: unknown): void
}

const waiting = new Map<number, Waiting>()
let worker: Worker | undefined
let lastId = 0

/**
 * Seals a text in the worker. It takes about two seconds.
 *
 * @throws {CodedError} weak-passphrase, too-large, not-text; worker-failed - the browser could not run the worker
 */
export function sealText(text: string, passphrase: string): Promise<string> {
  return send({ kind: 'seal', text, passphrase })
}

/**
 * Unseals a text in the worker. It takes about two seconds.
 *
 * @throws {CodedError} wrong-passphrase, damaged, too-large; worker-failed - the browser could not run the worker
 */
export function openText(sealed: string, passphrase: string): Promise<string> {
  return send({ kind: 'open', sealed, passphrase })
}

/**
 * Puts the worker's script into the browser's cache. An upgrade of the coordinator removes the script, and reloading the
 * page would lose a text that is to be sealed. A failure is ignored, because the worker fetches its script again.
 */
export async function fetchSealer(): Promise<void> {
  await fetch(workerUrl)
    .then((response) => response.blob())
    .catch(() => undefined)
}

function send(input: SealInput): Promise<string> {
  lastId += 1
  const id = lastId
  const target = startWorker()
  return new Promise((resolve, reject) => {
    waiting.set(id, { resolve, reject })
    target.postMessage({ ...input, id } satisfies SealRequest)
  })
}

function startWorker(): Worker {
  if (worker !== undefined) return worker
  const started = new Worker(workerUrl, { type: 'module' })
  started.addEventListener('message', (event: MessageEvent<SealResponse>) => settle(event.data))
  started.addEventListener('error', () => {
    for (const { reject } of waiting.values()) {
      reject(new CodedError('worker-failed', 'The encryption worker failed to start.', { hint: 'Reload the page.' }))
    }
    waiting.clear()
    worker = undefined
  })
  worker = started
  return started
}

function settle(response: SealResponse): void {
  const pending = waiting.get(response.id)
  waiting.delete(response.id)
  if (pending === undefined) return
  if (response.isDone) pending.resolve(response.text)
  else {
    const { code, message, hint } = response.fault
    pending.reject(new CodedError(code, message, hint === undefined ? {} : { hint }))
  }
}
