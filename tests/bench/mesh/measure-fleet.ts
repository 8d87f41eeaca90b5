import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Fleet, FleetNotice } from '../../rig/fleet.ts'
import type { Lab, LabHost } from '../../rig/lab.ts'
import { until } from '../../until.ts'
import { processUsage } from '../process-usage.ts'
import { median } from '../statistics.ts'

/** Measurements of one fleet. A field is undefined if it could not be measured. */
export interface FleetFigures {
  /** Time from the first start until every node has discovered every other. */
  readonly joinMs: number | undefined
  /** Time from the last program being up until every node has discovered every other. */
  readonly settleMs: number | undefined
  /** Time for an event to spread from its origin to the last node. */
  readonly eventMs: number | undefined
  readonly killed: Detection | undefined
  readonly unplugged: Detection | undefined
  /** This field and those below are medians over all nodes during an idle window. */
  readonly receivedBytesPerSecond: number | undefined
  readonly cpuPercent: number | undefined
  readonly rssMiB: number | undefined
  readonly pssMiB: number | undefined
}

/** Milliseconds from a node's death until other nodes detect it. */
export interface Detection {
  readonly first: number
  readonly median: number
  readonly last: number
}

/** Durations of the settling and measurement windows. */
export interface FleetWindows {
  readonly quietMs: number
  readonly settleMs: number
  report(line: string): void
}

/** Number of nodes started concurrently. Each keeps a CPU busy for a while. */
const STARTED_TOGETHER = 4
const LIMITS = { join: 240_000, event: 60_000, death: 90_000 } as const

/** Runs the measurements on a fleet in sequence. The last two each take down one node. */
export async function measureFleet(
  fleet: Fleet,
  { lab, hosts }: { readonly lab: Lab; readonly hosts: readonly LabHost[] },
  windows: FleetWindows,
): Promise<FleetFigures> {
  const notices: FleetNotice[] = []
  const stop = fleet.onNotice((notice) => notices.push(notice))
  const [origin, ...others] = hosts
  const [killed, unplugged, ...rest] = others.toReversed()
  if (origin === undefined || killed === undefined || unplugged === undefined) throw new Error('too few hosts')
  const attempt = async <T>(what: string, measure: () => Promise<T>): Promise<T | undefined> => {
    try {
      windows.report(`${fleet.name}, ${hosts.length} nodes: ${what}`)
      return await measure()
    } catch (error) {
      windows.report(`${fleet.name}: ${what}: ${error instanceof Error ? error.message : String(error)}`)
      return undefined
    }
  }
  try {
    const join = await attempt('join', () => measureJoin(fleet, hosts, notices))
    await systemClock.sleep(windows.settleMs)
    const quiet = await attempt('quiet window', () => measureQuiet(fleet, hosts, windows.quietMs))
    const eventMs = await attempt('event', () => measureEvent(fleet, { origin, others, notices }))
    const watchers = [origin, ...rest]
    const death = await attempt('a process dies', () =>
      measureDeath({ victim: killed, watchers: [...watchers, unplugged], notices }, () => end(fleet, killed)),
    )
    await systemClock.sleep(windows.settleMs)
    const silence = await attempt('a host is unplugged', () =>
      measureDeath({ victim: unplugged, watchers, notices }, () => lab.unplug(unplugged)),
    )
    return {
      joinMs: join?.joinMs,
      settleMs: join?.settleMs,
      eventMs,
      killed: death,
      unplugged: silence,
      receivedBytesPerSecond: quiet?.receivedBytesPerSecond,
      cpuPercent: quiet?.cpuPercent,
      rssMiB: quiet?.rssMiB,
      pssMiB: quiet?.pssMiB,
    }
  } finally {
    stop()
  }
}

async function measureJoin(fleet: Fleet, hosts: readonly LabHost[], notices: readonly FleetNotice[]) {
  const start = performance.now()
  const [first, ...others] = hosts
  if (first !== undefined) await fleet.start(first)
  for (let at = 0; at < others.length; at += STARTED_TOGETHER) {
    await Promise.all(others.slice(at, at + STARTED_TOGETHER).map((host) => fleet.start(host)))
  }
  const upAt = performance.now()
  const expected = hosts.flatMap(({ name: observer }) =>
    hosts.filter(({ name }) => name !== observer).map(({ name }) => `${observer} ${name}`),
  )
  const poll = () => {
    const seen = firstSeen(notices, 'joined')
    return expected.every((pair) => seen.has(pair)) ? seen : undefined
  }
  const seen = await until('all nodes to discover each other', poll, { timeoutMs: LIMITS.join })
  const last = Math.max(...expected.map((pair) => seen.get(pair) ?? 0))
  return { joinMs: last - start, settleMs: Math.max(0, last - upAt) }
}

/** Returns when each observer first saw each other node, keyed by both names. */
function firstSeen(notices: readonly FleetNotice[], type: FleetNotice['type']): ReadonlyMap<string, number> {
  const seen = new Map<string, number>()
  for (const notice of notices) {
    const pair = `${notice.observer} ${notice.about}`
    if (notice.type === type && !seen.has(pair)) seen.set(pair, notice.at)
  }
  return seen
}

async function measureQuiet(fleet: Fleet, hosts: readonly LabHost[], quietMs: number) {
  const poll = () => {
    const at = performance.now()
    const nodes = hosts.map((host) => ({
      bytes: host.receivedBytes(),
      ...processUsage(fleet.pids.get(host.name) ?? 0),
    }))
    return { at, nodes }
  }
  const before = poll()
  await systemClock.sleep(quietMs)
  const after = poll()
  const seconds = (after.at - before.at) / 1000
  const perSecond = (key: 'bytes' | 'cpuMs') =>
    median(after.nodes.map((node, index) => (node[key] - (before.nodes[index]?.[key] ?? 0)) / seconds))
  return {
    receivedBytesPerSecond: perSecond('bytes'),
    // One millisecond per second is a tenth of a percent.
    cpuPercent: perSecond('cpuMs') / 10,
    rssMiB: median(after.nodes.map(({ rssMiB }) => rssMiB)),
    pssMiB: median(after.nodes.map(({ pssMiB }) => pssMiB)),
  }
}

async function measureEvent(
  fleet: Fleet,
  {
    origin,
    others,
    notices,
  }: { readonly origin: LabHost; readonly others: readonly LabHost[]; readonly notices: readonly FleetNotice[] },
): Promise<number> {
  const since = notices.length
  const about = await fleet.announce(origin)
  const names = [origin, ...others].map(({ name }) => name)
  const poll = () => {
    const seen = firstSeen(notices.slice(since), 'event')
    return names.every((name) => seen.has(`${name} ${about}`)) ? seen : undefined
  }
  const seen = await until('all nodes to receive an event', poll, { timeoutMs: LIMITS.event })
  const own = seen.get(`${origin.name} ${about}`) ?? 0
  return Math.max(...names.map((name) => (seen.get(`${name} ${about}`) ?? 0) - own))
}

async function measureDeath(
  {
    victim,
    watchers,
    notices,
  }: { readonly victim: LabHost; readonly watchers: readonly LabHost[]; readonly notices: readonly FleetNotice[] },
  strike: () => void,
): Promise<Detection> {
  const since = notices.length
  const at = performance.now()
  strike()
  const poll = () => {
    const seen = firstSeen(notices.slice(since), 'dead')
    const times = watchers.map(({ name }) => seen.get(`${name} ${victim.name}`))
    return times.every((time) => time !== undefined) ? times : undefined
  }
  const times = await until(`all nodes to detect that ${victim.name} is gone`, poll, { timeoutMs: LIMITS.death })
  const delays = times.map((time) => time - at)
  return { first: Math.min(...delays), median: median(delays), last: Math.max(...delays) }
}

function end(fleet: Fleet, { name }: LabHost): void {
  const pid = fleet.pids.get(name)
  if (pid === undefined || pid === 0) throw new Error(`${name} is not running`)
  process.kill(pid, 'SIGKILL')
}
