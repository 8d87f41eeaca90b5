/** Age after which data is shown as stale. */
export const STALE_AFTER_MS = 40_000
