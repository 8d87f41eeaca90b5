/**
 * Runs the fetches one at a time while the browser is idle. Failures are ignored, because anything missing is fetched
 * again on demand.
 */
export async function fetchWhenIdle(fetches: readonly (() => Promise<unknown>)[]): Promise<void> {
  for (const fetchOne of fetches) {
    await new Promise<unknown>((resolve) => {
      // Safari has no idle callbacks.
      if ('requestIdleCallback' in window) window.requestIdleCallback(resolve, { timeout: 5_000 })
      else globalThis.setTimeout(resolve, 200)
    })
    await fetchOne().catch(() => undefined)
  }
}
