import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { decodeJoinText } from '@muster/contexts/join/join-section.ts'
import { createLibp2pHost } from '@muster/mesh/transport/libp2p/create-host.ts'
import type { AssignmentRequest } from '@muster/protocol/wire/clusters/assignments.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { agentsFor, createAssignmentPoller, DEFAULT_TIMEOUTS } from '@muster/vm-agent/assignment/poll-assignment.ts'
import { type CreateHost, openMeshSession } from '@muster/vm-agent/cluster/open-mesh-session.ts'

/*
 * `member-host.ts FOLDER` runs a lightweight worker for each line of its input, and prints its address once it has its
 * assignment. Each has its own key, sockets and mesh node, but applies nothing.
 */

const deps = { clock: systemClock, random: systemRandom, log: silentLog }

/** Without an address, workers connect only to the gateway and the head. Links among them would triple this process's work. */
const createHost: CreateHost = async (parts) => ({ ...(await createLibp2pHost(parts)), addresses: () => [] })

async function runMember({ address, userData }: Readonly<Record<'address' | 'userData', string>>): Promise<never> {
  const { signal } = new AbortController()
  const { settings } = decodeJoinText(userData)
  if (settings === undefined) throw new Error('The user-data has no join settings')
  const stateDir = join(process.argv[2] ?? '', address)
  const machine = { ...deps, stateDir, address, createHost, servicesOn: () => [] }
  const { mesh, node, services } = await openMeshSession(machine, settings)
  for (const service of services) void service.run({ signal, ready: () => undefined })
  const poll = createAssignmentPoller(deps, DEFAULT_TIMEOUTS)
  let request: Omit<AssignmentRequest, 'waitMs'> = { context: 'none', isDrained: false }
  for (;;) {
    while (agentsFor(mesh).length === 0) await systemClock.sleep(500)
    const assignment = await poll({ node, agents: agentsFor(mesh), request }, signal)
    if (assignment === undefined) continue
    if (request.received === undefined) console.log(address)
    const health = { conditions: [], isInQueue: true }
    request = { received: assignment.digest, context: 'configured', health, isDrained: assignment.isDraining }
  }
}

for await (const line of createInterface({ input: process.stdin })) void runMember(JSON.parse(line))
