import type { Fetch, FetchResponse } from '@muster/protocol/api/requester.ts'
import { channelPath, filePath, MAX_CHANNEL_CHARS } from '@muster/protocol/wire/releases/release-manifest.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { FilePart, ReleaseSource } from './release-source.ts'
import { UpdateError } from './update-error.ts'

/** Idle timeout of a connection. */
const IDLE_TIMEOUT_MS = 60_000

/** Request options. Redirects are not followed. */
const PLAIN = { method: 'GET', redirect: 'manual', credentials: 'same-origin' } as const

/** Dependencies of `createHttpSource`. */
export interface HttpSourceDeps {
  readonly clock: Clock
  readonly fetch: Fetch
}

/** Creates a release source for a coordinator or any static web server. @param baseUrl - without a trailing slash */
export function createHttpSource({ clock, fetch }: HttpSourceDeps, baseUrl: string): ReleaseSource {
  async function get(path: string, from: number, signal: AbortSignal): Promise<FetchResponse> {
    const deadline = timeoutSignal(clock, IDLE_TIMEOUT_MS, signal)
    // Disable compression, so that byte ranges refer to the file itself.
    const headers = { 'accept-encoding': 'identity', ...(from === 0 ? {} : { range: `bytes=${from}-` }) }
    try {
      return await fetch(`${baseUrl}/${path}`, { ...PLAIN, headers, signal: deadline.signal })
    } catch (cause) {
      signal.throwIfAborted()
      throw unreachable(baseUrl, reasonOf(cause), cause)
    } finally {
      deadline.cancel()
    }
  }

  return {
    name: baseUrl,
    async channel(channel, signal) {
      const response = await get(channelPath(channel), 0, signal)
      if (response.status === 404) {
        await response.body?.cancel()
        throw new UpdateError('no-channel', `${baseUrl} has no channel ${channel}`, {
          hint: 'Publish a release to that channel, or set "update_channel" to an existing one.',
        })
      }
      if (!response.ok) throw await badStatus(baseUrl, response)
      const pieces: Uint8Array[] = []
      let bytes = 0
      for await (const piece of piecesOf(response, signal)) {
        bytes += piece.length
        if (bytes > MAX_CHANNEL_CHARS) throw unreachable(baseUrl, 'the response is too large to be a channel file')
        pieces.push(piece)
      }
      return Buffer.concat(pieces).toString('utf8')
    },
    async file(sha256, from, signal): Promise<FilePart> {
      const response = await get(filePath(sha256), from, signal)
      if (!response.ok) throw await badStatus(baseUrl, response)
      return { from: response.status === 206 ? startOf(baseUrl, response) : 0, pieces: piecesOf(response, signal) }
    },
  }

  async function* piecesOf(response: FetchResponse, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    const reader = response.body?.getReader()
    if (reader === undefined) return
    try {
      for (;;) {
        const piece = await readWithin(reader, signal)
        if (piece === undefined) return
        yield piece
      }
    } finally {
      await reader.cancel().catch(() => undefined)
    }
  }

  async function readWithin(
    reader: { read(): Promise<{ readonly value?: Uint8Array | undefined }> },
    signal: AbortSignal,
  ) {
    const deadline = timeoutSignal(clock, IDLE_TIMEOUT_MS, signal)
    const late = Promise.withResolvers<never>()
    const onAbort = () => late.reject(deadline.signal.reason)
    deadline.signal.addEventListener('abort', onAbort, { once: true })
    try {
      return (await Promise.race([reader.read(), late.promise])).value
    } catch (cause) {
      signal.throwIfAborted()
      throw unreachable(baseUrl, `the connection was lost: ${reasonOf(cause)}`, cause)
    } finally {
      deadline.signal.removeEventListener('abort', onAbort)
      deadline.cancel()
    }
  }
}

/** `Content-Range: bytes 5-9/10` begins at 5. */
function startOf(baseUrl: string, response: FetchResponse): number {
  const start = /^bytes (\d{1,15})-/.exec(response.headers.get('content-range') ?? '')?.[1]
  if (start === undefined) throw unreachable(baseUrl, 'it sent a partial response without a valid range')
  return Number(start)
}

async function badStatus(baseUrl: string, response: FetchResponse): Promise<UpdateError> {
  await response.body?.cancel()
  return unreachable(baseUrl, `it returned HTTP ${response.status}`)
}

function unreachable(baseUrl: string, why: string, cause?: unknown): UpdateError {
  return new UpdateError('unreachable', `cannot fetch a release from ${baseUrl}: ${why}`, {
    cause,
    hint: 'The agent retries automatically. If the problem persists, check that server and the network.',
  })
}

/** Unwraps the real reason from the generic "fetch failed" error. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error.cause instanceof Error ? error.cause.message || error.message : error.message
}
