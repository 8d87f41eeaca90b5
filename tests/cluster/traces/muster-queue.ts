import { startBatchCluster } from '../batch-cluster.ts'
import type { Bed } from '../bed.ts'
import { runIn } from '../machines.ts'
import { IDLE_SECONDS, MAX_WORKERS, type QueueCluster } from './queue-cluster.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: batch }
services:
  - name: head
    type: fixed
    context: slurm-head
    demand: { source: slurm }
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - name: worker
    type: scalable
    max: ${MAX_WORKERS}
    idleSeconds: ${IDLE_SECONDS}
    context: slurm-worker
    dependsOn: [head]
clouds: [{ agent: cloud-a }]
`

/** A cluster of Muster with the ready contexts for Slurm. */
export async function startMusterQueue(bed: Bed, report: (line: string) => void): Promise<QueueCluster> {
  await using stack = new AsyncDisposableStack()
  const batch = stack.use(await startBatchCluster(report))
  await batch.publish('spring')
  await batch.muster('up', batch.file('batch.yaml', DEFINITION), '--yes', '--no-ssh')
  stack.defer(async () => void (await batch.muster('down', 'batch', '--yes', '--delete-data')))
  const [head] = await batch.machines('head')
  if (head?.instance === undefined) throw new Error('there is no head')
  const started = stack.move()
  return {
    head: head.instance,
    onHead: (script) => runIn(bed, head, script),
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}
