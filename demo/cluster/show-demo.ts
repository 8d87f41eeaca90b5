import { messageOf } from '@muster/runtime/logging/message-of.ts'
import type { RunningCoordinator } from '../coordinator.ts'
import { lookFor } from '../wait.ts'
import type { DemoCluster, RunningCluster } from './demo-cluster.ts'
import type { ClusterMachine } from './machines.ts'

/** Dependencies of `showDemo`. */
export interface ShowDemoDeps {
  readonly demo: DemoCluster
  readonly coordinator: RunningCoordinator
  readonly write: (line: string) => void
  readonly signal: AbortSignal
}

/** Prints what can be done with the cluster as soon as its queue is there, or why it cannot be started. Never fails. */
export async function showDemo({ demo, coordinator, write, signal }: ShowDemoDeps): Promise<void> {
  try {
    const running = await demo.started
    const found = await lookFor(() => findFixedMachines(running), signal)
    if (found === undefined) write('  cluster │ its machines have not come yet: its page says why')
    else write(wordsOf(running, found.value, coordinator).join('\n'))
  } catch (error) {
    if (signal.aborted) return
    write(`  cluster │ could not be started: ${messageOf(error)}`)
  }
}

async function findFixedMachines({ machines }: RunningCluster) {
  const all = await machines()
  const [head, web] = ['head', 'web'].map((name) => all.find(({ service }) => service === name))
  return head === undefined || web === undefined ? undefined : { head, web }
}

function wordsOf(
  { cluster, queue }: RunningCluster,
  { head, web }: Readonly<Record<'head' | 'web', ClusterMachine>>,
  { url, pid }: RunningCoordinator,
): readonly string[] {
  return [
    '',
    '  A cluster runs as well, on two clouds of this computer. It has a queue, and no workers while there are no jobs.',
    '',
    `  Its page      ${url}/clusters/${cluster.id}`,
    `  The clouds    ${url}/clouds`,
    '',
    '  1. Submit jobs, from another terminal. Workers come within a minute: one in meadow, which is full then, others in harbor.',
    '     They leave when there is no more to do.',
    '',
    `       ${queue.submit} 8`,
    '',
    '  2. See what happens, and why, on its page under "Machines", or in a terminal in this folder:',
    '',
    `       bin/muster login --server ${url}`,
    '       bin/muster cluster events demo --follow',
    '',
    '  3. Kill the coordinator, and submit more jobs: the cluster does not need it. The machine with the queue sees all others.',
    '     To ask the cloud agents meanwhile (--via), this command line has to be let in first, and to have seen the cluster.',
    '',
    '       bin/muster client link',
    '       bin/muster cluster show demo',
    `       kill -9 ${pid}`,
    '       bin/muster cluster explain demo --via',
    `       bin/muster-agent members --watch --root ${head.root}`,
    '',
    '  4. Lose the machine from which jobs get their data: they use the one in the other cloud, and a new machine comes.',
    '',
    `       kill -9 ${web.pid}`,
    '',
  ]
}
