import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { createDnsService } from '../../src/cluster/dns/dns-listener.ts'
import { DEFAULT_DNS, type ListenAddress } from '../../src/cluster/listen-address.ts'
import { namesCheck } from '../../src/commands/doctor/check-dns.ts'
import { controlBelow } from './agent-control.ts'
import { createCluster } from './cluster.ts'

/*
 * Runs in private namespaces, where /etc/resolv.conf points to the agent and the root is empty. Prints what system
 * programs resolve.
 */
const [, , root = ''] = process.argv
const { mesh, state } = createCluster(createVirtualClock())
state('ann', 'squid', { address: '10.0.0.1' })
state('ann', 'six', { address: 'fd00::1' })
const stopper = new AbortController()
const listening = Promise.withResolvers<ListenAddress>()
const parts = { clock: systemClock, random: systemRandom, log: silentLog }
const services = runServices(
  [
    await controlBelow(root, mesh),
    createDnsService({ ...parts, lookup: mesh, listen: DEFAULT_DNS, onListening: listening.resolve }),
  ],
  { signal: stopper.signal, stopTimeoutMs: 5_000, clock: systemClock, log: silentLog },
)
await listening.promise
const subject = {
  root,
  stateDirectory: join(root, 'var/lib/muster'),
  coordinatorUrl: undefined,
  dnsListen: DEFAULT_DNS,
  path: '',
}
const report = {
  four: await getent('squid.service.muster'),
  six: await getent('six.service.muster'),
  nobody: await getent('nobody.service.muster'),
  doctor: await namesCheck.run({ ...subject, clock: systemClock, signal: stopper.signal }),
}
stopper.abort()
await services
process.stdout.write(JSON.stringify(report))

async function getent(name: string): Promise<string> {
  const { stdout } = await promisify(execFile)('getent', ['ahosts', name]).catch(() => ({ stdout: 'not found' }))
  return stdout === 'not found' ? stdout : (stdout.split(/\s+/)[0] ?? '')
}
