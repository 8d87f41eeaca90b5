import type { FrameStream } from './streams.ts'

/**
 * Runs an exchange on a stream, and resets the stream if the exchange fails or is aborted.
 *
 * @throws the signal's reason; errors of the exchange
 */
export async function resetOnAbort<Result>(
  stream: FrameStream,
  signal: AbortSignal,
  exchange: () => Promise<Result>,
): Promise<Result> {
  const reset = () => stream.reset()
  signal.addEventListener('abort', reset, { once: true })
  try {
    signal.throwIfAborted()
    return await exchange()
  } catch (error) {
    stream.reset()
    signal.throwIfAborted()
    throw error
  } finally {
    signal.removeEventListener('abort', reset)
  }
}
