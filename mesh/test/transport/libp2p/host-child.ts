// A member in a separate process. It prints its address, admits every peer, and otherwise does nothing.

import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { createLibp2pHost } from '../../../src/transport/libp2p/create-host.ts'

const host = await createLibp2pHost({
  seed: systemRandom.bytes(32),
  options: { listen: ['/ip4/127.0.0.1/tcp/0'], announce: [], isMulticastEnabled: false, isRelay: false, relays: [] },
  clock: systemClock,
  random: systemRandom,
  log: silentLog,
})
const gate = {
  hello: () => ({ certificate: `certificate of ${host.self}`, definitionSerial: 1 }),
  admit: async () => undefined,
  isAdmitted: () => true,
  receive: async () => ({ verdict: 'ignore' }) as const,
}
host.attach('clu_test', gate, () => undefined)
process.stdout.write(`${JSON.stringify({ peer: host.self, addresses: host.addresses() })}\n`)
