import { startBatchCluster } from './batch-cluster.ts'

/**
 * `time-deployment.ts`, in the control network of two clouds: prints the seconds until all workers of a new cluster
 * respond.
 */
await using batch = await startBatchCluster((line) => process.stderr.write(`${line}\n`))
await batch.publish('spring')
const definition = batch.define(4)
const from = performance.now()
await batch.muster('up', definition, '--yes', '--no-ssh')
await batch.onHead('srun --quiet --nodes=4 --constraint=any-cloud hostname')
process.stdout.write(`${((performance.now() - from) / 1000).toFixed(1)}\n`)
await batch.muster('down', 'batch', '--yes', '--delete-data')
