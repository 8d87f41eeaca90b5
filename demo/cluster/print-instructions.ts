import { messageOf } from '@muster/protocol/errors/message-of.ts'
import type { RunningCoordinator } from '../coordinator.ts'
import { pollUntil } from '../poll.ts'
import type { DemoCluster, RunningCluster } from './demo-cluster.ts'
import type { ClusterMachine } from './machines.ts'

/** Dependencies of `printClusterInstructions`. */
export interface InstructionsDeps {
  readonly demo: DemoCluster
  readonly coordinator: RunningCoordinator
  readonly write: (line: string) => void
  readonly signal: AbortSignal
}

/** Prints instructions for trying the cluster once its head is up, or the reason it failed to start. Never rejects. */
export async function printClusterInstructions({ demo, coordinator, write, signal }: InstructionsDeps): Promise<void> {
  try {
    const running = await demo.started
    const found = await pollUntil(() => findFixedMachines(running), signal)
    if (found === undefined) write('  cluster │ its machines are not up yet; see the cluster page for details')
    else write(formatInstructions(running, found.value, coordinator).join('\n'))
  } catch (error) {
    if (signal.aborted) return
    write(`  cluster │ failed to start: ${messageOf(error)}`)
  }
}

async function findFixedMachines({ machines }: RunningCluster) {
  const all = await machines()
  const [head, web] = ['head', 'web'].map((name) => all.find(({ service }) => service === name))
  return head === undefined || web === undefined ? undefined : { head, web }
}

function formatInstructions(
  { cluster, queue }: RunningCluster,
  { head, web }: Readonly<Record<'head' | 'web', ClusterMachine>>,
  { url, pid }: RunningCoordinator,
): readonly string[] {
  return [
    '',
    '  A demo cluster is also running, on two local clouds with made-up prices. It launches workers only when there are jobs.',
    '  Its machines are processes on this computer, so the ssh line on its page does not work.',
    '',
    `  Cluster       ${url}/clusters/${cluster.id}`,
    `  Clouds        ${url}/clouds`,
    '',
    '  1. Submit jobs from another terminal. Workers start within a minute: one in meadow (its limit), the rest in harbor.',
    '     They are removed when the queue is empty.',
    '',
    `       ${queue.submit} 8`,
    '',
    '  2. Watch the events on the cluster page, or from a terminal in this folder:',
    '',
    `       bin/muster login --server ${url}`,
    '       bin/muster cluster events demo --follow',
    '',
    '  3. Kill the coordinator and submit more jobs. The cluster keeps working, and its head still sees all members.',
    '',
    `       kill -9 ${pid}`,
    `       bin/muster-agent members --watch --root ${head.root}`,
    '',
    "  4. Kill the data server's machine. Jobs fail over to the data server in the other cloud, and a replacement is launched.",
    '',
    `       kill -9 ${web.pid}`,
    '',
  ]
}
