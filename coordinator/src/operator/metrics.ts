import { Counter, Gauge, Histogram, Registry } from 'prom-client'
import { VERSION } from '../version.ts'
import { collectProcessMetrics } from './process-metrics.ts'

/** The coordinator's metrics. Label values come from fixed sets, never from ids. */
export interface Metrics {
  request(labels: { readonly method: string; readonly route: string; readonly status: number }, seconds: number): void
  pairing(
    outcome: 'issued' | 'claimed' | 'wrong-pin' | 'rejected' | 'completed' | 'burned' | 'expired' | 'timed-out',
  ): void
  refusedClaim(reason: 'unknown' | 'limited'): void
  signIn(outcome: 'done' | 'wrong' | 'limited'): void
  /** Open event streams. */
  streams(change: 1 | -1): void
  /** Open long polls. */
  waiting(change: 1 | -1): void
  /** Release downloads in progress. */
  downloads(change: 1 | -1): void
  /** Bytes of requests and large responses in flight. */
  traffic(bytes: { readonly received: number; readonly sent: number }): void
  /** The latest result of a health check. */
  check(name: string, isOk: boolean): void
  /** The exposition format of Prometheus. */
  render(): Promise<string>
}

const PREFIX = 'muster_coordinator_'

/**
 * Creates one server's metrics in their own registry.
 *
 * @param options - `hasProcessMetrics` adds memory, CPU time and event-loop metrics
 */
export function createMetrics(options: { readonly hasProcessMetrics: boolean }): Metrics {
  const registry = new Registry()
  if (options.hasProcessMetrics) collectProcessMetrics(registry, PREFIX)
  const registers = [registry]
  const requests = new Histogram({
    name: `${PREFIX}http_request_duration_seconds`,
    help: 'Request duration, excluding long polls',
    labelNames: ['method', 'route', 'status'],
    buckets: [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5],
    registers,
  })
  const counter = <Label extends string>(name: string, help: string, label: Label) =>
    new Counter({ name: `${PREFIX}${name}`, help, labelNames: [label], registers })
  const pairings = counter('pairings_total', 'Pairings by outcome', 'outcome')
  const refused = counter('claims_refused_total', 'Claims that matched no pairing or were rate-limited', 'reason')
  const signIns = counter('sign_ins_total', 'Sign-ins by outcome', 'outcome')
  const streams = new Gauge({ name: `${PREFIX}event_streams`, help: 'Open event streams', registers })
  const waiting = new Gauge({ name: `${PREFIX}waiting_requests`, help: 'Open long polls', registers })
  const downloads = new Gauge({ name: `${PREFIX}downloads`, help: 'Release downloads in progress', registers })
  const received = new Gauge({
    name: `${PREFIX}received_bytes`,
    help: 'Bytes of request bodies being received or processed',
    registers,
  })
  const sent = new Gauge({
    name: `${PREFIX}sent_bytes`,
    help: 'Bytes of large responses not yet read by clients',
    registers,
  })
  const checks = new Gauge({
    name: `${PREFIX}check_ok`,
    help: 'Whether a health check passes',
    labelNames: ['check'],
    registers,
  })
  new Gauge({ name: `${PREFIX}build_info`, help: 'The running version', labelNames: ['version'], registers }).set(
    { version: VERSION },
    1,
  )
  // Alerts use increase(), which misses the first burst of a series that does not start at 0.
  signIns.inc({ outcome: 'limited' }, 0)
  for (const reason of ['unknown', 'limited']) refused.inc({ reason }, 0)
  return {
    check: (check, isOk) => checks.set({ check }, Number(isOk)),
    request: ({ method, route, status }, seconds) =>
      requests.observe({ method, route, status: String(status) }, seconds),
    pairing: (outcome) => pairings.inc({ outcome }),
    refusedClaim: (reason) => refused.inc({ reason }),
    signIn: (outcome) => signIns.inc({ outcome }),
    streams: (change) => streams.inc(change),
    waiting: (change) => waiting.inc(change),
    downloads: (change) => downloads.inc(change),
    traffic(bytes) {
      received.set(bytes.received)
      sent.set(bytes.sent)
    },
    render: () => registry.metrics(),
  }
}
