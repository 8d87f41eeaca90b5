import type { Demand } from '@muster/protocol/wire/clusters.ts'
import { forgetCondorMachines } from './htcondor-forget.ts'
import type { RunQueueProgram } from './queue-program.ts'
import { SLURM_NODES } from './slurm-queue.ts'

/**
 * Tells a queue that machines are gone, so that it gives their jobs to others at once.
 *
 * @param addresses - of the machines, inside the cluster
 * @throws {QueueError} no-queue; then it is to be tried again
 */
export type ForgetWorkers = (demand: Demand, addresses: ReadonlySet<string>, signal: AbortSignal) => Promise<void>

/** Uses the programs of the queue on this machine. Other queues than these find out by themselves. */
export function createForgetWorkers(run: RunQueueProgram): ForgetWorkers {
  return async ({ source }, addresses, signal) => {
    if (source === 'slurm') await forgetSlurmNodes(run, addresses, signal)
    if (source === 'htcondor') await forgetCondorMachines(run, addresses, signal)
  }
}

async function forgetSlurmNodes(run: RunQueueProgram, addresses: ReadonlySet<string>, signal: AbortSignal) {
  const names = (await run(SLURM_NODES, signal)).split('\n').flatMap((line) => {
    const [name = '', , , address = ''] = line.split('|')
    return addresses.has(address) ? [name] : []
  })
  if (names.length === 0) return
  const list = [...new Set(names)].join(',')
  const nodes = `NodeName=${list}`
  // Slurm keeps a node that has jobs; when it is down, they are queued again.
  await run(['scontrol', 'update', nodes, 'State=DOWN', 'Reason=deleted by Muster'], signal)
  // A job that Slurm is still taking off a node would stay between the two for ever: the next look deletes these nodes.
  const leaving = await run(['squeue', '--noheader', '--all', `--nodelist=${list}`, '--format=%i'], signal)
  if (leaving.trim() === '') await run(['scontrol', 'delete', nodes], signal)
}
