import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

/** Browsers refuse port 10080, and Linux gives those who ask for any port one from 32768 on. */
const FIRST = 11_000
const LAST = 32_767
const MAX_TRIES = 1000

/** Counting from anywhere, two test files that run at once do not choose the same ones. */
let next = randomInt(FIRST, LAST)

/**
 * A loopback port that nobody uses now, for a program that is about to start. It stays free until then, and between two
 * starts: the kernel gives it to nobody by itself.
 */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    const port = next
    next = port === LAST ? FIRST : port + 1
    if (await isFree(port)) return port
  }
  throw new Error('no free port was found')
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1')
  try {
    await once(server, 'listening')
  } catch {
    return false
  }
  server.close()
  await once(server, 'close')
  return true
}
