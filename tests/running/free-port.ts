import { randomInt } from 'node:crypto'
import { findFreePort } from '@muster/runtime/http/free-port.ts'

/** Browsers block port 10080, and Linux assigns ephemeral ports from 32768 up. */
const FIRST = 11_000
const LAST = 32_767
const MAX_TRIES = 1000

/** A random starting point keeps concurrent test files from choosing the same ports. */
let next = randomInt(FIRST, LAST)

/**
 * Returns an unused loopback port. It is outside the ephemeral range, so it stays free until the program starts, and
 * across restarts.
 */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    const port = next
    next = port === LAST ? FIRST : port + 1
    if ((await findFreePort(port)) === port) return port
  }
  throw new Error('no free port was found')
}
