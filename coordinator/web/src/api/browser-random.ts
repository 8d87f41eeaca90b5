import type { RandomBytes } from '@muster/protocol/ports.ts'

/** The browser's cryptographically secure random source. */
export const browserRandom: RandomBytes = { bytes: (length) => crypto.getRandomValues(new Uint8Array(length)) }
