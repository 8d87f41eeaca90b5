import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { intervalSignal } from '@muster/runtime/time/clock.ts'
import { createTcpConnector, formatUnreachable, type TcpTarget } from '../probes/connect-tcp.ts'
import type { QueueDeps } from './batch-system.ts'

/** The beginning of every message about a worker that the head cannot reach. */
export const UNREACHABLE_FROM_HEAD = 'the head cannot reach'

/**
 * Probes the workers that are due, and returns the latest results by name: null if a worker is reachable, and otherwise
 * a message. A worker without a result yet is absent.
 */
export type ProbeWorkers = (
  workers: ReadonlyMap<string, TcpTarget>,
  signal: AbortSignal,
) => Promise<ReadonlyMap<string, string | null>>

const INTERVAL_MS = 30_000
const RETRY_MS = 3_000
/** How long a poll waits for new results. Slower ones are picked up by the next poll. */
const WAIT_MS = 1_000
const MAX_RUNNING = 512

interface Probe extends TcpTarget {
  dueAt: number
  result: string | null | undefined
  hasFailed: boolean
}

/**
 * Creates the head's check that it can connect to its workers. A worker behind NAT or a firewall registers like any
 * other, and the batch system notices only after it has sent jobs there.
 *
 * @param daemon - the program that listens on the workers, for messages
 */
export function createWorkerProbes(
  daemon: string,
  { clock, connect = createTcpConnector(clock) }: Pick<QueueDeps, 'clock' | 'connect'>,
): ProbeWorkers {
  let probes = new Map<string, Probe>()
  let running = 0

  const run = async (probe: Probe, signal: AbortSignal) => {
    probe.dueAt = Number.POSITIVE_INFINITY
    running += 1
    const failure = await connect(probe, signal)
    running -= 1
    // A worker that was reachable gets a second chance, because its daemon may be restarting.
    const isExcused = failure !== undefined && probe.result === null && !probe.hasFailed
    if (!isExcused)
      probe.result = failure === undefined ? null : `the head ${formatUnreachable(daemon, probe, failure)}`
    // Retry after the first failure only: the queue may list deleted machines for a long time.
    probe.dueAt = clock.monotonic() + (failure === undefined || probe.hasFailed ? INTERVAL_MS : RETRY_MS)
    probe.hasFailed = failure !== undefined
  }

  return async (workers, signal) => {
    probes = new Map(
      Array.from(workers, ([name, { address, port }]) => {
        const known = probes.get(name)
        const isSame = known?.address === address && known.port === port
        return [
          name,
          isSame ? known : { address, port, dueAt: Number.NEGATIVE_INFINITY, result: undefined, hasFailed: false },
        ]
      }),
    )
    const due = [...probes.values()]
      .filter(({ dueAt }) => dueAt <= clock.monotonic())
      .toSorted((left, right) => left.dueAt - right.dueAt || 0)
      .slice(0, MAX_RUNNING - running)
    const wait = intervalSignal(clock, WAIT_MS, signal)
    await Promise.race([Promise.all(due.map((probe) => run(probe, signal))), aborted(wait.signal)])
    wait.cancel()
    signal.throwIfAborted()
    return new Map([...probes].flatMap(([name, { result }]) => (result === undefined ? [] : [[name, result]])))
  }
}

/** Keeps only the machines that the head has reached, and lists the unreachable ones as unavailable. */
export function withProbeResults(
  report: QueueReport,
  workers: ReadonlyMap<string, TcpTarget>,
  results: Awaited<ReturnType<ProbeWorkers>>,
): QueueReport {
  const machines = report.machines.filter(({ name = '' }) => !workers.has(name) || results.get(name) === null)
  const unreachable = [...workers].flatMap(([name, { address }]) => {
    const reason = results.get(name)
    return typeof reason === 'string' ? [{ name, address, reason }] : []
  })
  const unavailable = [...(report.unavailable ?? []), ...unreachable]
  return { ...report, machines, ...(unavailable.length === 0 ? {} : { unavailable }) }
}
