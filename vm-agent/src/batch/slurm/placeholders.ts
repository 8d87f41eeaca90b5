import { slotsOf, type WorkerShape } from '@muster/clusters/autoscaler/worker-shapes.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { DEFAULTS_SCRIPT } from '@muster/contexts/plugins/slurm/layout.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { ANY_MEMORY_MIB, type QueueDeps } from '../batch-system.ts'
import { QueueError, type RunQueueProgram } from '../queue-program.ts'
import type { KnownWorkers } from './defaults.ts'
import { encodeGres } from './gres.ts'

/**
 * Reconciles Slurm's placeholder nodes with the workers that could be launched. Failures are logged and retried.
 * Rejects only with the signal's reason.
 */
export type ReconcilePlaceholders = (shapes: readonly WorkerShape[], signal: AbortSignal) => Promise<void>

/** A group of identical placeholder nodes for `scontrol create`. */
interface Placeholders {
  /** Prefix of the node names. It includes a hash of the other fields, so outdated nodes can be recognized by name. */
  readonly prefix: string
  readonly count: number
  readonly options: readonly string[]
  readonly gpus: WorkerShape['gpus']
}

/** Command that lists all nodes, including FUTURE nodes, which `sinfo` hides. */
const ALL_NODES = ['scontrol', '--future', '--oneliner', 'show', 'nodes'] as const
const PLACEHOLDER = /^NodeName=((placeholder-\S+-)\d+) .* State=FUTURE/gm
/** A visible placeholder in the output of `SLURM_NODES`. */
const CLOUD_NODE = /^(on-demand-[^|\s]+-[\da-f]{8}-)\d+(?=\|)/gm
/** Slurm prefers nodes with a low weight, and this is above that of every worker. */
const CLOUD_NODE_WEIGHT = 100_000_000
/** Reasons are cut to the length of `BadConstraints`, so that a full queue stays within the output limit. */
const PENDING_JOBS = ['squeue', '--noheader', '--all', '--states=PENDING', '--format=%F|%14r'] as const
/** Maximum number of placeholders per group. Slurm accepts a multi-node job only if enough nodes could run it. */
const MAX_PER_GROUP = 64
/**
 * Maximum number of placeholders for rented workers. They count against `MaxNodeCount`, which the ready-made context sets to
 * 10,000.
 */
const MAX_PLACEHOLDERS = 512
/** Interval for rechecking the placeholders, in case someone deleted them or Slurm's state. */
const RECHECK_INTERVAL_MS = 600_000
const RETRY_MS = 60_000
/** Maximum number of jobs per `scontrol release`, since one argument is limited to 128 KiB. */
const RELEASE_BATCH_SIZE = 5_000

/**
 * Slurm rejects a job that none of its nodes could run, so no worker would ever be launched for it. To prevent that,
 * this creates `FUTURE` nodes for each service in each cloud. Jobs that fit them are accepted and stay pending.
 */
export function createPlaceholderReconciler({ clock, log, run }: QueueDeps): ReconcilePlaceholders {
  let last = { text: '', nextAt: 0, problem: '' }
  return async (shapes, signal) => {
    const desired = placeholdersFor(shapes, 'placeholder')
    const text = desired.map(({ prefix }) => prefix).join()
    if (text === last.text && clock.monotonic() < last.nextAt) return
    try {
      const areNew = await replacePlaceholders(run, desired, signal)
      // A failed attempt may also have created nodes.
      if (areNew || last.problem !== '') await releaseJobs(run, signal)
      last = { text, nextAt: clock.monotonic() + RECHECK_INTERVAL_MS, problem: '' }
    } catch (error) {
      if (!(error instanceof QueueError)) throw error
      if (error.message !== last.problem) {
        log.warn(
          { error },
          'cannot create placeholder nodes; Slurm may reject jobs for workers that are not running yet',
        )
      }
      last = { text, nextAt: clock.monotonic() + RETRY_MS, problem: error.message }
    }
  }
}

/**
 * Slurm hides `FUTURE` nodes, so clients that inspect a cluster without workers would find it broken. For as long as no
 * worker accepts jobs, this adds a copy of the placeholders as `CLOUD` nodes, which Slurm lists but may not power up.
 * They must not stay beside workers, because Slurm would plan jobs on them. Failures are logged and retried.
 *
 * @returns a function that takes the workers and the output of `SLURM_NODES`
 */
export function createCloudNodeReconciler({ clock, log, run }: QueueDeps) {
  let createAt = Number.NEGATIVE_INFINITY
  /** @returns whether the head is set up for such nodes */
  const declare = async (groups: readonly Placeholders[], signal: AbortSignal) => {
    const values = groups.map(
      ({ prefix, count, gpus }) => `${prefix}:${count}:${gpus?.count ?? 0}:${gpus?.model ?? ''}`,
    )
    const script = ['sh', '-c', '[ ! -e "$0" ] || exec sh "$0" "$@"', DEFAULTS_SCRIPT]
    return (await run([...script, 'on-demand', ...values], signal)).includes('enabled')
  }
  const create = async (all: readonly Placeholders[], missing: readonly Placeholders[], signal: AbortSignal) => {
    createAt = clock.monotonic() + RETRY_MS
    if (!(await declare(all, signal))) return
    for (const { prefix, count, options } of missing) {
      const node = [`NodeName=${prefix}[1-${count}]`, ...options, `Weight=${CLOUD_NODE_WEIGHT}`]
      await run(['scontrol', 'create', ...node, 'State=CLOUD'], signal)
    }
    createAt = Number.NEGATIVE_INFINITY
  }
  return async ({ machines, shapes }: KnownWorkers, nodes: string, signal: AbortSignal): Promise<void> => {
    if (machines.length + shapes.length === 0) return
    const desired = machines.length > 0 ? [] : placeholdersFor(shapes, 'on-demand')
    const present = [...nodes.matchAll(CLOUD_NODE)]
    const old = present.filter(([, own]) => !desired.some(({ prefix }) => prefix === own)).map(([name]) => name)
    const missing = desired.filter(({ prefix }) => !present.some(([, own]) => prefix === own))
    try {
      if (old.length > 0) {
        await run(['scontrol', 'delete', `NodeName=${[...new Set(old)].join(',')}`], signal)
        await declare(desired, signal)
      }
      if (missing.length > 0 && clock.monotonic() >= createAt) await create(desired, missing, signal)
    } catch (error) {
      if (!(error instanceof QueueError)) throw error
      log.warn({ error }, 'cannot update the on-demand nodes; retrying')
    }
  }
}

/** Whether a node is a placeholder of either kind. */
export function isPlaceholder(name: string): boolean {
  return /^(placeholder|on-demand)-.+-[\da-f]{8}-\d+$/.test(name)
}

/** Whether a node is a `FUTURE` placeholder for workers of this shape. */
export function isPlaceholderOf(shape: WorkerShape, name: string): boolean {
  return name.replace(/-[\da-f]{8}-\d+$/, '') === `placeholder-${labelOf(shape)}`
}

function labelOf({ service, cloud }: Pick<WorkerShape, 'service' | 'cloud'>): string {
  return `${service.name.slice(0, 16)}-${cloud.slice(0, 16)}`
}

function placeholdersFor(shapes: readonly WorkerShape[], kind: 'placeholder' | 'on-demand'): readonly Placeholders[] {
  const share = Math.max(1, Math.floor(MAX_PLACEHOLDERS / shapes.filter(({ cloud }) => cloud !== OWN_CLOUD).length))
  return shapes.slice(0, MAX_PLACEHOLDERS).map((shape) => {
    const { service, cloud, maxCount: most, memoryMiB = ANY_MEMORY_MIB, tmpDiskMiB, gpus, features } = shape
    const count = Math.min(most, MAX_PER_GROUP, share)
    const tokens = features.filter((token) => /^[\w.-]{1,64}$/.test(token))
    const options = [
      ...[`CPUs=${slotsOf(shape)}`, `RealMemory=${Math.max(1, memoryMiB)}`],
      ...(tmpDiskMiB === undefined ? [] : [`TmpDisk=${tmpDiskMiB}`]),
      ...(gpus === undefined ? [] : [`Gres=${encodeGres(gpus)}`]),
      ...(tokens.length === 0 ? [] : [`Feature=${tokens.join(',')}`]),
    ]
    const digest = digestText(JSON.stringify([service.name, cloud, count, options])).slice(0, 8)
    return { prefix: `${kind}-${labelOf({ service, cloud })}-${digest}-`, count, options, gpus }
  })
}

/** @returns whether any nodes were created */
async function replacePlaceholders(run: RunQueueProgram, desired: readonly Placeholders[], signal: AbortSignal) {
  const present = Array.from((await run(ALL_NODES, signal)).matchAll(PLACEHOLDER), ([, name, prefix]) => ({
    name,
    prefix,
  }))
  const missing = desired.filter(({ prefix }) => !present.some((node) => node.prefix === prefix))
  // Create before deleting, because Slurm holds a job as soon as no node fits it.
  for (const { prefix, count, options } of missing) {
    await run(['scontrol', 'create', `NodeName=${prefix}[1-${count}]`, ...options, 'State=FUTURE'], signal)
  }
  const old = present.filter((node) => !desired.some(({ prefix }) => node.prefix === prefix))
  if (old.length > 0) await run(['scontrol', 'delete', `NodeName=${old.map(({ name }) => name).join(',')}`], signal)
  return missing.length > 0
}

/**
 * Releases jobs that Slurm held because no node fit them. If the new nodes do not fit either, Slurm holds them again.
 */
async function releaseJobs(run: RunQueueProgram, signal: AbortSignal): Promise<void> {
  const blockedJobs = Array.from(
    (await run(PENDING_JOBS, signal)).matchAll(/^(\d+)\|BadConstraints$/gm),
    ([, id]) => id,
  )
  const ids = [...new Set(blockedJobs)]
  for (let first = 0; first < ids.length; first += RELEASE_BATCH_SIZE) {
    await run(['scontrol', 'release', ids.slice(first, first + RELEASE_BATCH_SIZE).join(',')], signal)
  }
}
