import { type Gpus, SHARDS_PER_GPU } from '@muster/protocol/wire/clusters/gpus.ts'

/**
 * The `squeue` fields that describe a job's GPUs, separated by `;`. The allocation of a pending job does not include
 * them, and each option of `sbatch` has a field of its own.
 */
export const JOB_GPU_FIELDS =
  'tres-per-node:;,tres-per-job:;,tres-per-task:;,tres-per-socket:;,cpus-per-tres:;,mem-per-tres:;,NumTasks:;,Sockets:'

/** What a job needs on each of its nodes because of its GPUs. A `count` below 1 is a share of one. */
export interface JobGpus extends Gpus {
  /** From `--cpus-per-gpu` and `--mem-per-gpu`; 0 without them. */
  readonly cpus: number
  readonly memoryMiB: number
}

/** Returns the `Gres` of a node with these GPUs. */
export function encodeGres({ count, model }: Gpus): string {
  const type = model === undefined ? '' : `${model}:`
  return `gpu:${type}${count},shard:${type}${count * SHARDS_PER_GPU}`
}

/**
 * Finds the GPUs in a list of generic resources. The notation depends on the field and the release: `gpu:t4:1(IDX:0)`,
 * `gres:gpu:2`, `gres/gpu:t4` or `cpu=2,gres/gpu:t4=1`.
 */
export function decodeGres(text = '', resource: 'gpu' | 'shard' = 'gpu'): Gpus | undefined {
  const entries = text
    .replaceAll(/\([^)]*\)/g, '')
    .split(',')
    .map((entry) => entry.replace(/^gres[:/]/, '').split(/[:=]/))
    .filter(([name]) => name === resource)
    .map(([, ...parts]) => ({ count: /^\d+$/.test(parts.at(-1) ?? '') ? Number(parts.pop()) : 1, model: parts[0] }))
  const count = entries.reduce((sum, entry) => sum + entry.count, 0)
  const model = entries.length === 1 ? entries[0]?.model : undefined
  return count === 0 ? undefined : { count, ...(model ? { model } : {}) }
}

/** Like `decodeGres`, for what is requested or in use. There, shards are shares of further GPUs. */
export function decodeTakenGres(text = ''): Gpus | undefined {
  const [whole, shards] = [decodeGres(text), decodeGres(text, 'shard')]
  return shards ? { ...shards, count: (whole?.count ?? 0) + shards.count / SHARDS_PER_GPU } : whole
}

/**
 * Returns the GPUs that a job needs per node, if it needs any.
 * @param fields - the values of `JOB_GPU_FIELDS`
 * @param nodes - Slurm's estimate, which takes the GPUs of placeholder nodes into account
 */
export function decodeJobGpus(fields: readonly string[], nodes: number): JobGpus | undefined {
  const [perNode, perJob, perTask, perSocket, cpusPerGpu, memoryPerGpu] = fields.slice(0, 6).map(decodeTakenGres)
  const [tasks = 1, sockets = 1] = fields.slice(6).map((field) => Number(field) || 1)
  const count = Math.max(
    perNode?.count ?? 0,
    Math.ceil((perJob?.count ?? 0) / nodes),
    (perTask?.count ?? 0) * Math.ceil(tasks / nodes),
    (perSocket?.count ?? 0) * sockets,
  )
  if (!(count > 0)) return undefined
  const model = perNode?.model ?? perJob?.model ?? perTask?.model ?? perSocket?.model
  const size = { cpus: count * (cpusPerGpu?.count ?? 0), memoryMiB: count * (memoryPerGpu?.count ?? 0) }
  return { count, ...(model === undefined ? {} : { model }), ...size }
}
