import { loadavg } from 'node:os'
import { explainMissing } from '../../needs/missing.ts'
import type { Fleet } from '../../rig/fleet.ts'
import { createLab, type Lab } from '../../rig/lab.ts'
import { createMusterFleet } from '../../rig/muster-fleet.ts'
import { createSerfFleet } from '../../rig/serf-fleet.ts'
import type { Benchmark, BenchRow } from '../report.ts'
import { shippedCopy } from '../shipped-copy.ts'
import { type FleetFigures, type FleetWindows, measureFleet } from './measure-fleet.ts'

const CLOUD = 'a'
const COUNTS = [10, 20, 30] as const
/** Length of the idle window. Quick runs use a shorter one. */
const QUIET_MS = { full: 30_000, quick: 20_000 } as const
const SETTLE_MS = 10_000
/** A run count below this means `--quick`. */
const FULL_RUNS = 10

/** Compares membership, events and failure detection in Muster and Serf at each cluster size. */
export const meshBesideSerf: Benchmark = {
  name: 'serf',
  title: 'A mesh of agents, compared with the same number of Serf nodes',
  missing: () => explainMissing('lab', 'serf'),
  async run({ runs, report }) {
    const isQuick = runs < FULL_RUNS
    const windows = { quietMs: isQuick ? QUIET_MS.quick : QUIET_MS.full, settleMs: SETTLE_MS, report }
    using agent = await shippedCopy('muster-agent')
    const rows: BenchRow[] = []
    const loads: string[] = []
    for (const count of isQuick ? COUNTS.slice(0, 1) : COUNTS) {
      loads.push(loadavg()[0]?.toFixed(1) ?? '')
      const serf = await inLab(async () => createSerfFleet(), count, windows)
      const muster = await inLab(
        (lab) => createMusterFleet({ coordinator: lab.addHost(CLOUD, 'coordinator'), agent: [agent.file] }),
        count,
        windows,
      )
      rows.push(...rowsOf(count, muster, serf))
    }
    return {
      name: meshBesideSerf.name,
      title: meshBesideSerf.title,
      rows,
      targets: [],
      notes: [
        'each node is a process in its own network namespace, all on one segment, started four at a time; events are timestamped when this process receives them',
        'muster: every node has a fixed service, so each follows all others, as in serf; agents run as the shipped executable; an additional coordinator admits them',
        'join: from the first start until all nodes know each other, including program startup and agent authorization; settle: from when the last program was up (serf: running; muster: a member)',
        'event: from the origin to the last node; serf: a user event; muster: a service whose probe passes',
        `bytes, CPU and memory: medians of all nodes over ${windows.quietMs / 1000} idle seconds; bytes are counted at the network interface, with all headers`,
        `load average before each size: ${loads.join(', ')}; ratios are Muster divided by serf`,
      ],
    }
  },
}

async function inLab(
  createFleet: (lab: Lab) => Promise<Fleet>,
  count: number,
  windows: FleetWindows,
): Promise<FleetFigures> {
  const lab = createLab([{ name: CLOUD }])
  try {
    const fleet = await createFleet(lab)
    try {
      const hosts = Array.from({ length: count }, (_, index) => lab.addHost(CLOUD, `node-${index}`))
      return await measureFleet(fleet, { lab, hosts }, windows)
    } finally {
      await fleet.stop()
    }
  } finally {
    await lab.remove()
  }
}

/** A missing measurement leaves its cell empty. */
function rowsOf(count: number, muster: FleetFigures, serf: FleetFigures): readonly BenchRow[] {
  const figures: readonly (readonly [string, (one: FleetFigures) => number | undefined])[] = [
    ['join, ms', (one) => one.joinMs],
    ['settle, ms', (one) => one.settleMs],
    ['event to all, ms', (one) => one.eventMs],
    ['killed: first, ms', (one) => one.killed?.first],
    ['killed: median, ms', (one) => one.killed?.median],
    ['killed: last, ms', (one) => one.killed?.last],
    ['unplugged: first, ms', (one) => one.unplugged?.first],
    ['unplugged: median, ms', (one) => one.unplugged?.median],
    ['unplugged: last, ms', (one) => one.unplugged?.last],
    ['idle: received bytes/s', (one) => one.receivedBytesPerSecond],
    ['idle: CPU, % of a core', (one) => one.cpuPercent],
    ['memory: RSS, MiB', (one) => one.rssMiB],
    ['memory: PSS, MiB', (one) => one.pssMiB],
  ]
  return figures.map(([what, of]) => {
    const [ours, theirs] = [of(muster), of(serf)]
    const numbers: Record<string, number> = {}
    if (ours !== undefined) numbers['muster'] = ours
    if (theirs !== undefined) numbers['serf'] = theirs
    if (ours !== undefined && theirs !== undefined && theirs > 0) numbers['ratio'] = ours / theirs
    const isMissing = ours === undefined || theirs === undefined
    return { what: `${count} nodes: ${what}${isMissing ? ' (missing: not measured)' : ''}`, numbers }
  })
}
