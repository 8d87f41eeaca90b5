/** An entry of `muster cluster events --json`. */
export interface ClusterEvent {
  readonly at: string
  readonly text: string
  readonly machine?: string
}

/** When `muster up` started and returned, and when the first `muster run` returned, in epoch milliseconds. */
export type CommandTimes = Readonly<Record<'started' | 'up' | 'result', number>>

/** A part of the wait for the first result. */
export interface Phase {
  readonly title: string
  /** Seconds since the start of `muster up`. */
  readonly from: number
  readonly to: number
  /** Whether the result waited for it. The critical phases add up to the total. */
  readonly isCritical: boolean
}

interface Milestone {
  readonly title: string
  readonly at: number
  /** The last of its prerequisites to finish. */
  readonly after: Milestone | undefined
}

/**
 * Splits the time from `muster up` to the first result into phases, for a real cloud and for the benchmark's model
 * alike. Events have the gateway's time, so both clocks must be synchronized.
 *
 * @throws if the head or the first worker lacks an event
 */
export function findPhases(events: readonly ClusterEvent[], times: CommandTimes): readonly Phase[] {
  const timeOf = (service: string, start: string) => {
    const event = events.find(({ machine, text }) => machine?.startsWith(service) && text.startsWith(start))
    if (event === undefined) throw new Error(`The ${service} has no event that starts with "${start}"`)
    return Date.parse(event.at)
  }
  const milestones: Milestone[] = []
  const reach = (title: string, at: number, ...prerequisites: readonly Milestone[]) => {
    const earlier = prerequisites.filter((one) => one.at <= at).toSorted((left, right) => left.at - right.at)
    const milestone = { title, at, after: earlier.at(-1) }
    milestones.push(milestone)
    return milestone
  }
  const headCreated = reach('Plan, set up the gateway, create the head', timeOf('head', 'was created'))
  const headJoined = reach('Head: boot and join', timeOf('head', 'has joined'), headCreated)
  const headReady = reach('Head: install and configure', timeOf('head', 'applied'), headJoined)
  const up = reach('Check the login', times.up, headReady)
  const workerCreated = reach('Worker: create', timeOf('worker', 'was created'), headCreated, up)
  const workerJoined = reach('Worker: boot and join', timeOf('worker', 'has joined'), workerCreated)
  // A short job can end before its worker has reported the apply.
  const appliedAt = Math.min(timeOf('worker', 'applied'), times.result)
  const workerReady = reach('Worker: install and configure', appliedAt, workerJoined, headReady)
  const result = reach('Run the job, fetch its result', times.result, up, workerReady)

  const critical = new Set<Milestone>()
  for (let one: Milestone | undefined = result; one !== undefined; one = one.after) critical.add(one)
  const secondsAt = (at = times.started) => (at - times.started) / 1000
  return milestones.map((one) => ({
    title: one.title,
    from: secondsAt(one.after?.at),
    to: secondsAt(one.at),
    isCritical: critical.has(one),
  }))
}

const CHART_COLUMNS = 40

/** Draws the phases as a Gantt chart. */
export function formatPhases(phases: readonly Phase[]): string {
  const total = Math.max(...phases.map(({ to }) => to))
  const width = Math.max(...phases.map(({ title }) => title.length))
  const column = (seconds: number) => Math.max(0, Math.round((seconds / total) * CHART_COLUMNS))
  const lines = phases.map(({ title, from, to, isCritical }) => {
    const bar = (isCritical ? '█' : '░').repeat(Math.max(1, column(to) - column(from)))
    return `${title.padEnd(width)} ${(to - from).toFixed(1).padStart(6)} s  ${' '.repeat(column(from))}${bar}`
  })
  return [...lines, `${'First result'.padEnd(width)} ${total.toFixed(1).padStart(6)} s  (█ is the critical path)`].join(
    '\n',
  )
}
