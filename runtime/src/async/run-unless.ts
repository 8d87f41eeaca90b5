/** The condition that cancels a task in `runUnless`. */
export interface Unless {
  readonly isOver: () => boolean
  /** Resolves when `isOver` may have changed; rejects when its signal aborts. */
  readonly changed: (signal: AbortSignal) => Promise<void>
  readonly signal: AbortSignal
}

/**
 * Runs a waiting task, such as a long poll, and cancels it without an error as soon as `isOver` is true.
 *
 * @throws errors of the task; the signal's reason when aborted
 */
export async function runUnless(
  task: (signal: AbortSignal) => Promise<void>,
  { isOver, changed, signal }: Unless,
): Promise<void> {
  const over = new AbortController()
  const either = AbortSignal.any([signal, over.signal])
  const watch = async () => {
    while (!isOver()) await changed(either)
    over.abort(new DOMException('the task is no longer needed', 'AbortError'))
  }
  const watched = watch().catch(() => undefined)
  try {
    await task(either)
  } catch (error) {
    if (!over.signal.aborted) throw error
  } finally {
    over.abort(new DOMException('the task has finished', 'AbortError'))
    await watched
  }
}
