import { formatBudgetStatusWithUsage } from '@muster/clusters/costs/budget.ts'
import {
  countActivities,
  formatCeiling,
  formatJobs,
  formatMonth,
  formatRate,
  formatSums,
} from '@muster/clusters/overview/format-overview.ts'
import { sortByTime } from '@muster/clusters/status/sort-events.ts'
import type { ClusterLogEntry } from '@muster/protocol/wire/clusters/deployments.ts'
import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { exitCodeOf } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { describeAge } from '../terminal/format-age.ts'
import { formatFields, formatTable } from '../terminal/table.ts'
import type { ClusterControl } from './cluster-control.ts'
import { statusAge, statusText } from './format-status.ts'

type Output = Pick<CliDeps, 'terminal' | 'clock'>

const POLL_INTERVAL_MS = 2000
/** Time without a response after which the screen is grayed out. */
const STALE_AFTER_MS = 10_000
const SHOWN_EVENTS = 5
/** Moves the cursor to the top left, and erases everything below it. */
const CLEAR_SCREEN = '\u001b[H\u001b[J'
const TRANSIENT: readonly ExitCode[] = [EXIT.unavailable, EXIT.tryAgain]

/** Redraws a cluster's overview until Ctrl-C. If the output is not a terminal, it is printed whenever it changes. */
export async function watchOverview(
  deps: Output & Pick<CliDeps, 'signal'>,
  source: Pick<ClusterControl, 'overview' | 'newEvents'>,
): Promise<ExitCode> {
  const { terminal, clock, signal } = deps
  let overview = await source.overview()
  let receivedAt = clock.now()
  let events = sortByTime(await source.newEvents()).slice(-SHOWN_EVENTS)
  let printed = ''
  let isPolling = false
  let failure: unknown
  // A request is not awaited, because the screen must turn gray while it hangs.
  const poll = async () => {
    isPolling = true
    try {
      overview = await source.overview()
      receivedAt = clock.now()
      events = sortByTime([...events, ...(await source.newEvents())]).slice(-SHOWN_EVENTS)
    } catch (error) {
      if (!TRANSIENT.includes(exitCodeOf(error))) failure = error
    }
    isPolling = false
  }
  while (!signal.aborted) {
    if (failure !== undefined) throw failure
    const ageMs = clock.now() - receivedAt
    const snapshot = { overview, events, isStale: ageMs > STALE_AFTER_MS }
    const text = snapshot.isStale ? formatStale(deps, overview, ageMs) : formatOverview(deps, overview, events)
    const key = JSON.stringify(snapshot)
    if (terminal.columns !== undefined) terminal.print(`${CLEAR_SCREEN}${text}`)
    else if (key !== printed) terminal.print(`${text}\n`)
    if (key !== printed) terminal.printJson(snapshot)
    printed = key
    if (!isPolling) void poll()
    // It rejects only on Ctrl-C, which ends the loop.
    await clock.sleep(POLL_INTERVAL_MS, signal).catch(() => undefined)
  }
  return EXIT.done
}

function formatStale({ terminal, clock }: Output, overview: ClusterOverview, ageMs: number): string {
  const plain = formatOverview({ clock, terminal: { ...terminal, paint: (_style, text) => text } }, overview, [])
  return `No response for ${describeAge(ageMs)}; retrying. Last known state:\n\n${terminal.paint('dim', plain)}`
}

function formatOverview(output: Output, overview: ClusterOverview, events: readonly ClusterLogEntry[]): string {
  const { terminal, clock } = output
  const { name, status, login, jobs, spending, clouds, paths } = overview
  const { budget, volumes, staleSince } = spending
  const withAge = (text: string, since: string | undefined) =>
    since === undefined ? text : `${text} (last updated ${statusAge(output, { since })} ago)`
  const fields = formatFields(terminal, [
    ['connect', login && [login.command, login.caveat].filter(Boolean).join('  # ')],
    ['jobs', withAge(formatJobs(overview), jobs?.staleSince)],
    ['cost now', `${withAge(formatRate(spending.now), staleSince)}. ${formatCeiling(spending)}`],
    ['this month', withAge(formatMonth(spending), staleSince)],
    ['budget', budget && formatBudgetStatusWithUsage(budget.limit, budget.used, clock.now())],
    ['volumes', volumes.length === 0 ? undefined : `${formatSums(volumes)} a month`],
    ...paths.map(({ from, to, description }) => ['path', `${from} ↔ ${to}: ${description}`] as const),
  ])
  const cloudRows = clouds.map((cloud) => {
    const counts = countActivities(cloud.machines).map(([activity, count]) => `${count} ${activity}`)
    return [cloud.name, withAge(counts.join(', ') || 'none', cloud.staleSince), formatSums(cloud.hourly)]
  })
  const eventRows = events.map(({ at, cloud, machine, text }) => [
    statusAge(output, { since: at }),
    machine ?? cloud,
    text,
  ])
  return [
    statusText(output, name, status),
    fields,
    formatTable(terminal, ['CLOUD', 'MACHINES', 'PER HOUR'], cloudRows),
    ...(events.length === 0 ? [] : [formatTable(terminal, ['AGE', 'SOURCE', 'EVENT'], eventRows)]),
  ].join('\n\n')
}
