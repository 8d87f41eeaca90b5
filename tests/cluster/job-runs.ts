import { systemClock } from '@muster/runtime/time/clock.ts'
import { startOrigin } from './origin.ts'

/** One execution of a job. */
export interface JobRun {
  readonly job: number
  /** Host name. */
  readonly machine: string
  /** Epoch milliseconds. */
  readonly begunAt: number
  /** Undefined if it was interrupted. */
  readonly endedAt: number | undefined
}

/** Collects job reports and controls when jobs may finish. */
export interface JobLog extends AsyncDisposable {
  /** Text of a script for `sbatch --array`. */
  readonly script: string
  /** All reported runs. */
  runs(): readonly JobRun[]
  /** Jobs up to this number may end. */
  letEnd(job: number): void
}

/** Listens for job reports. @param address - an address that jobs can reach */
export async function startJobLog(address: string): Promise<JobLog> {
  const times = new Map<string, number>()
  let lastToEnd = 0
  const origin = await startOrigin(address, (path) => {
    const job = /^\/may-end\/(\d+)$/.exec(path)?.[1]
    if (job !== undefined) return Number(job) <= lastToEnd
    if (!times.has(path)) times.set(path, systemClock.now())
    return true
  })
  return {
    script: jobScript(origin.url),
    runs: () => runsIn(times),
    letEnd(job) {
      lastToEnd = job
    },
    [Symbol.asyncDispose]: () => origin[Symbol.asyncDispose](),
  }
}

/**
 * Returns a job that reports its start to a web server, waits until it may finish, and reports that too, all through
 * its cloud's cache.
 */
function jobScript(origin: string): string {
  return `#!/bin/sh
run=$SLURM_ARRAY_TASK_ID-$(hostname)-$(date +%s)
fetch() {
  . /run/muster/services.env
  curl --silent --fail --max-time 10 --output /dev/null --proxy "http://$MUSTER_SERVICE_CACHE_HTTP" "${origin}/$1"
}
until fetch "begun/$run"; do sleep 1; done
until fetch "may-end/$SLURM_ARRAY_TASK_ID"; do sleep 2; done
until fetch "done/$run"; do sleep 1; done
`
}

/** @param times - when each path was first requested */
function runsIn(times: ReadonlyMap<string, number>): readonly JobRun[] {
  return [...times].flatMap(([path, begunAt]) => {
    const [, run = '', job, machine] = /^\/begun\/((\d+)-(.+)-\d+)$/.exec(path) ?? []
    if (machine === undefined) return []
    return [{ job: Number(job), machine, begunAt, endedAt: times.get(`/done/${run}`) }]
  })
}
