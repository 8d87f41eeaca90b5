import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type ClusterNode, openClusterNode } from '@muster/cloud-agent/mesh/cluster-node.ts'
import { createLibp2pHost } from '@muster/mesh/transport/libp2p/create-host.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { createLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import type { AgentsCommand } from './rig-agents.ts'

/*
 * The program behind `rig-agents.ts`. It reads one `AgentsCommand` per line, and responds to each with one line.
 */

/** How often a command that is still running is logged. */
const REPORT_INTERVAL_MS = 20_000

const log = createLog({ level: 'warn', format: 'human' })
const nodes = new Map<string, ClusterNode>()
let received = 0

for await (const line of createInterface({ input: process.stdin })) {
  const command: AgentsCommand = JSON.parse(line)
  received += 1
  process.stderr.write(`received command ${received} (${command.type})\n`)
  const done = new AbortController()
  void reportWhileRunning(received, done.signal)
  process.stdout.write(`${await execute(command)}\n`)
  done.abort()
}
// The mesh would keep the process alive, although no command can reach it any more.
throw new Error('standard input was closed')

/** Without these lines, the event loop is blocked. A request in them is one that the thread pool has not finished. */
async function reportWhileRunning(command: number, done: AbortSignal): Promise<void> {
  for (;;) {
    await systemClock.sleep(REPORT_INTERVAL_MS, done).catch(() => undefined)
    if (done.aborted) return
    process.stderr.write(`command ${command} is running, beside ${[...new Set(process.getActiveResourcesInfo())]}\n`)
  }
}

async function execute(command: AgentsCommand): Promise<string> {
  if (command.type === 'start') {
    nodes.set(command.cloud, await start(command))
    return 'started'
  }
  const node = nodes.get(command.cloud)?.node
  const issuer = node?.issuer()
  if (node === undefined || issuer === undefined) throw new Error(`${command.cloud} has no agent`)
  if (command.type === 'token') return (await issuer.issueToken(command.slot)).reveal()
  await node.expel(command.peer)
  return 'expelled'
}

async function start(command: Extract<AgentsCommand, { type: 'start' }>): Promise<ClusterNode> {
  const seed = decodeBase64url(command.seed)
  const shared = { seed, clock: systemClock, random: systemRandom, log }
  const options = { listen: [command.address], announce: [], isRelay: false, isMulticastEnabled: false, relays: [] }
  return await openClusterNode(command, {
    ...shared,
    host: await createLibp2pHost({ ...shared, options }),
    identity: createIdentity(seed),
    coordinatorAddresses: () => [command.coordinator],
    folder: join(command.folder, `agent-${command.cloud}`),
    mayJoin: () => true,
  })
}
