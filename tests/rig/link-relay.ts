import { type ChildProcess, spawn } from 'node:child_process'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { createBlockedFrames } from './blocked-frames.ts'
import { gatewayOf } from './gateway-address.ts'
import { delaysOf, type LinkRule } from './link-rule.ts'

/**
 * `link-relay.ts SEED TAP…`: carries frames between TAP devices, the first of which leads to gateway 1, by the rule that
 * is the last line of its standard input. Prints the number of rules so far when one is in force; ends with its input.
 */

/** Maximum frames in transit. This is more than senders emit before they wait for responses. */
const CAPACITY = 4_096
const RECEIVE_BUFFER_BYTES = 4 * 1024 * 1024
const FRAME_PORT = 7_000
const TAP_PORT = 7_500

/** One end of the link. */
interface Tap {
  send(frame: Uint8Array): void
  onFrame(listener: (frame: Buffer) => void): void
  close(): Promise<void>
}

interface Departure {
  readonly to: Tap
  readonly frame: Uint8Array
}

/** Node.js cannot open TAP devices. socat can, and forwards their frames as datagrams. */
async function openTap(device: string, number: number): Promise<Tap> {
  const socket: Socket = createSocket({ type: 'udp4', recvBufferSize: RECEIVE_BUFFER_BYTES })
  socket.bind(FRAME_PORT + number, '127.0.0.1')
  await once(socket, 'listening')
  const own = `UDP4-DATAGRAM:127.0.0.1:${FRAME_PORT + number},bind=127.0.0.1:${TAP_PORT + number}`
  const tap = `TUN,tun-type=tap,iff-no-pi,tun-name=${device}`
  const socat: ChildProcess = spawn('socat', [tap, own], { stdio: ['ignore', 'ignore', 'inherit'] })
  // If one end is lost, the link no longer behaves as the test assumes.
  socat.on('exit', () => process.exit(1)).on('error', () => process.exit(1))
  return {
    send: (frame) => socket.send(frame, TAP_PORT + number, '127.0.0.1'),
    onFrame: (listener) => void socket.on('message', listener),
    async close() {
      const ended = once(socat.removeAllListeners('exit'), 'exit')
      socat.kill()
      await ended
    },
  }
}

/** Delays frames and releases them when they are due, never earlier. */
function createDepartures(clock: Clock) {
  const blocked = createBlockedFrames<Departure>({ capacity: CAPACITY })
  let wake = new AbortController()
  return {
    block(departure: Departure, delayMs: number) {
      const next = blocked.nextAt() ?? Number.POSITIVE_INFINITY
      const at = clock.monotonic() + delayMs
      if (blocked.block(departure, at) && at < next) wake.abort()
    },
    async run(): Promise<never> {
      for (;;) {
        for (const { to, frame } of blocked.takeDue(clock.monotonic())) to.send(frame)
        wake = new AbortController()
        const wait = (blocked.nextAt() ?? Number.POSITIVE_INFINITY) - clock.monotonic()
        await clock.sleep(wait, wake.signal).catch(() => undefined)
      }
    },
  }
}

async function main([seed = '', ...devices]: readonly string[]): Promise<void> {
  const taps: Tap[] = []
  const end = async () => {
    await Promise.all(taps.map((tap) => tap.close()))
    process.exit(0)
  }
  process.once('SIGTERM', () => void end())
  const departures = createDepartures(systemClock)
  let rule: LinkRule | undefined
  for (const [index, device] of devices.entries()) {
    const tap = await openTap(device, index + 1)
    taps.push(tap)
    // Each direction has its own random source, so that directions do not affect each other.
    const random = createSeededRandom(Number(seed) + index)
    tap.onFrame((frame) => {
      const to = taps[gatewayOf(frame) - 1]
      if (to === undefined || rule === undefined) return
      for (const delayMs of delaysOf(rule, random)) departures.block({ to, frame }, delayMs)
    })
  }
  void departures.run()
  let rules = 0
  for await (const line of createInterface({ input: process.stdin })) {
    rule = JSON.parse(line) as LinkRule
    rules += 1
    process.stdout.write(`rules: ${rules}\n`)
  }
  await end()
}

await main(process.argv.slice(2))
