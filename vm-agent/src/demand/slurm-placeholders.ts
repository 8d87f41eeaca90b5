import type { WorkerShape } from '@muster/clusters/autoscaler/worker-shapes.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { QueueError, type RunQueueProgram } from './queue-program.ts'

/** Tells Slurm which workers may come. A failure is logged and tried again; rejects with the reason of the signal only. */
export type KeepPlaceholders = (shapes: readonly WorkerShape[], signal: AbortSignal) => Promise<void>

/** Dependencies of `createPlaceholderKeeper`. */
export interface PlaceholderDeps {
  readonly clock: Clock
  readonly log: Log
  readonly run: RunQueueProgram
}

/** Nodes that are alike, as `scontrol create` takes them. */
interface Placeholders {
  /** Their names are this and a number. It changes with all the rest, so the name tells whether a node is still right. */
  readonly prefix: string
  readonly count: number
  readonly options: readonly string[]
}

/** `sinfo` does not show such nodes. */
const ALL_NODES = ['scontrol', '--future', '--oneliner', 'show', 'nodes'] as const
const PLACEHOLDER = /^NodeName=((placeholder-\S+-)\d+) .* State=FUTURE/gm
const PENDING_JOBS = ['squeue', '--noheader', '--all', '--states=PENDING', '--format=%F|%r'] as const
/** A job for several machines is accepted only if as many nodes could run it. */
const MOST_ALIKE = 64
/** They count against `MaxNodeCount`, of which the ready context has 10,000. */
const MOST_IN_ALL = 512
/** While the size of a flavor is not known, Slurm shall refuse no job for it. */
const ANY_MEMORY_MIB = 16 * 1024 * 1024
/** Slurm keeps them with its queue, but somebody may have deleted either. */
const CHECK_AGAIN_MS = 600_000
const TRY_AGAIN_MS = 60_000
/** One argument of a program has at most 128 KiB. */
const RELEASE_AT_ONCE = 5_000

/**
 * Slurm refuses a job that none of its nodes could run, and then no worker would ever come for it. So it gets nodes in the state
 * `FUTURE` for each service in each cloud: jobs for them are accepted and wait, and none is ever given to them.
 */
export function createPlaceholderKeeper({ clock, log, run }: PlaceholderDeps): KeepPlaceholders {
  let last = { text: '', nextAt: 0, trouble: '' }
  return async (shapes, signal) => {
    const wanted = placeholdersFor(shapes)
    const text = wanted.map(({ prefix }) => prefix).join()
    if (text === last.text && clock.monotonic() < last.nextAt) return
    try {
      const areNew = await replacePlaceholders(run, wanted, signal)
      // A try that has failed may have made new ones.
      if (areNew || last.trouble !== '') await releaseJobs(run, signal)
      last = { text, nextAt: clock.monotonic() + CHECK_AGAIN_MS, trouble: '' }
    } catch (error) {
      if (!(error instanceof QueueError)) throw error
      if (error.message !== last.trouble) {
        log.warn({ error }, 'cannot make placeholder nodes, so Slurm may refuse jobs for workers that are not there')
      }
      last = { text, nextAt: clock.monotonic() + TRY_AGAIN_MS, trouble: error.message }
    }
  }
}

function placeholdersFor(shapes: readonly WorkerShape[]): readonly Placeholders[] {
  const share = Math.max(1, Math.floor(MOST_IN_ALL / shapes.length))
  return shapes.slice(0, MOST_IN_ALL).map(({ service, cloud, most, memoryMiB = ANY_MEMORY_MIB, features }) => {
    const count = Math.min(most, MOST_ALIKE, share)
    const words = features.filter((word) => /^[\w.-]{1,64}$/.test(word))
    const options = [
      ...[`CPUs=${service.slots}`, `RealMemory=${Math.max(1, memoryMiB)}`],
      ...(words.length === 0 ? [] : [`Feature=${words.join(',')}`]),
    ]
    const digest = digestText(JSON.stringify([service.name, cloud, count, options])).slice(0, 8)
    return { prefix: `placeholder-${service.name.slice(0, 16)}-${cloud.slice(0, 16)}-${digest}-`, count, options }
  })
}

/** @returns whether any was made */
async function replacePlaceholders(run: RunQueueProgram, wanted: readonly Placeholders[], signal: AbortSignal) {
  const present = Array.from((await run(ALL_NODES, signal)).matchAll(PLACEHOLDER), ([, name, prefix]) => ({
    name,
    prefix,
  }))
  const missing = wanted.filter(({ prefix }) => !present.some((node) => node.prefix === prefix))
  // The new ones first: Slurm holds a job as soon as it finds no node for it.
  for (const { prefix, count, options } of missing) {
    await run(['scontrol', 'create', `NodeName=${prefix}[1-${count}]`, ...options, 'State=FUTURE'], signal)
  }
  const old = present.filter((node) => !wanted.some(({ prefix }) => node.prefix === prefix))
  if (old.length > 0) await run(['scontrol', 'delete', `NodeName=${old.map(({ name }) => name).join(',')}`], signal)
  return missing.length > 0
}

/** Jobs that Slurm has held for want of a node may fit the new ones; if not, it holds them again. */
async function releaseJobs(run: RunQueueProgram, signal: AbortSignal): Promise<void> {
  const held = Array.from((await run(PENDING_JOBS, signal)).matchAll(/^(\d+)\|BadConstraints$/gm), ([, id]) => id)
  const ids = [...new Set(held)]
  for (let first = 0; first < ids.length; first += RELEASE_AT_ONCE) {
    await run(['scontrol', 'release', ids.slice(first, first + RELEASE_AT_ONCE).join(',')], signal)
  }
}
