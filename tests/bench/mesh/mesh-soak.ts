import { loadavg } from 'node:os'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { explainMissing } from '../../needs/missing.ts'
import { createLab, type Lab, type LabHost } from '../../rig/lab.ts'
import { createMeshRig, type MeshRig } from '../../rig/mesh-rig.ts'
import type { RigMachine } from '../../rig/rig-machine.ts'
import { type ProcessUsage, processUsage } from '../process-usage.ts'
import type { Benchmark, BenchResult } from '../report.ts'
import { shippedCopy } from '../shipped-copy.ts'
import { median } from '../statistics.ts'

const CLOUD = 'a'
const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'proxy', kind: 'per-cloud', provides: [{ name: 'http', port: 3128 }] },
    { name: 'worker', kind: 'scalable' },
  ],
  clouds: [{ name: CLOUD }],
}
/** Number of fixed-service machines. Every member follows their records. */
const PROXIES = 2
/** Enough workers for some agent to have 20 connections, which the memory target assumes. */
const WORKERS = 30
const AGENTS = PROXIES + WORKERS
const STARTED_TOGETHER = 4
/** Members sync often at first, and reach their longest interval after three minutes. */
const SETTLE_MS = 3 * 60_000
const WINDOW_MS = { full: 30 * 60_000, quick: 3 * 60_000 } as const
const FULL_RUNS = 10
const REPORT_INTERVAL_MS = 5 * 60_000
/** Resource limits for an idle agent. */
const LIMITS = { rssMB: 85, growthMB: 2, cpuPercent: 1, receivedBytesPerSecond: 300 } as const
const MIB_IN_MB = 1.048_576

/** Measures the resource use of idle mesh agents, and whether it grows. */
export const meshSoak: Benchmark = {
  name: 'soak',
  title: 'Agents in an idle mesh',
  missing: () => explainMissing('lab'),
  async run({ runs, minutes, report }) {
    const usualMs = runs < FULL_RUNS ? WINDOW_MS.quick : WINDOW_MS.full
    const windowMs = minutes === undefined ? usualMs : minutes * 60_000
    using agent = await shippedCopy('muster-agent')
    const lab = createLab([{ name: CLOUD }])
    try {
      const host = lab.addHost(CLOUD, 'coordinator')
      const rig = await createMeshRig({ host, definition: DEFINITION, agent: [agent.file] })
      try {
        report(`soak: starting ${AGENTS} agents`)
        const hosts = await start(lab, rig)
        await systemClock.sleep(SETTLE_MS)
        report(`soak: watching for ${windowMs / 60_000} minutes`)
        return await watch(rig, hosts, windowMs, report)
      } finally {
        await rig.remove()
      }
    } finally {
      await lab.remove()
    }
  },
}

/** Starts the fixed services and then the workers, a few at a time. */
async function start(lab: Lab, rig: MeshRig): Promise<ReadonlyMap<string, LabHost>> {
  const hosts = new Map<string, LabHost>()
  const add = async (name: string, service: string) => {
    const host = lab.addHost(CLOUD, name)
    hosts.set(name, host)
    await rig.joined(await rig.addMachine(host, service))
  }
  const many = (service: string, count: number) =>
    Array.from({ length: count }, (_, index) => [service, index] as const)
  const all = [...many('proxy', PROXIES), ...many('worker', WORKERS)]
  for (let at = 0; at < all.length; at += STARTED_TOGETHER) {
    const group = all.slice(at, at + STARTED_TOGETHER)
    await Promise.all(group.map(([service, index]) => add(`${service}-${index}`, service)))
  }
  return hosts
}

async function watch(
  rig: MeshRig,
  hosts: ReadonlyMap<string, LabHost>,
  windowMs: number,
  report: (line: string) => void,
): Promise<BenchResult> {
  const busiest = await mostConnected(rig.machines)
  if (busiest === undefined) throw new Error('the machines of the soak are missing')
  const poll = (): ReadonlyMap<string, Sample> =>
    new Map(rig.machines.map((machine) => [machine.name, sampleOf(machine, hosts.get(machine.name))]))
  const before = poll()
  /** Sleeps for half of the window, and reports progress periodically. */
  const half = async (from: ReadonlyMap<string, Sample>) => {
    const steps = Math.ceil(windowMs / 2 / REPORT_INTERVAL_MS)
    let last = from
    for (let step = 0; step < steps; step++) {
      await systemClock.sleep(windowMs / 2 / steps)
      const now = poll()
      report(formatSample(now, last, before))
      last = now
    }
    return last
  }
  const midway = await half(before)
  const after = await half(midway)
  const usage = new Map([...after.keys()].map((name) => [name, usageOf(name, [before, midway, after])]))
  const idle = medianOf([...usage].filter(([name]) => name.startsWith('worker')).map(([, each]) => each))
  const most = usage.get(busiest.machine.name) ?? idle
  const { rssMB, growthMB, cpuPercent, receivedBytesPerSecond } = LIMITS
  return {
    name: meshSoak.name,
    title: meshSoak.title,
    rows: [
      { what: `median of ${WORKERS} workers`, numbers: idle },
      { what: `${busiest.machine.name}, most connected`, numbers: most },
    ],
    targets: [
      atMost(`RSS of an agent with ${busiest.connections} connections ≤ ${rssMB} MB`, most['RSS MB at the end'], rssMB),
      atMost(`RSS growth in the second half ≤ ${growthMB} MB`, idle['growth MB, second half'], growthMB),
      atMost(`CPU of that agent ≤ ${cpuPercent} % of a core`, most['CPU %'], cpuPercent),
      atMost(
        `an idle worker receives ≤ ${receivedBytesPerSecond} bytes/s`,
        idle['received bytes/s'],
        receivedBytesPerSecond,
      ),
    ],
    notes: [
      `${PROXIES} proxies, ${WORKERS} workers and a coordinator on one segment; agents run the shipped executable from a RAM disk (its pages are mapped as on an ordinary disk); watched for ${windowMs / 1000} s after settling for ${SETTLE_MS / 1000} s`,
      `the second row is the agent with the most connections (${busiest.connections})`,
      'bytes are counted at the network interface, with all headers; RSS counts shared pages in full, PSS proportionally',
      `load average at the end: ${loadavg()[0]?.toFixed(1)}`,
    ],
  }
}

/** Formats the elapsed minutes and the workers' usage since the previous sample. */
function formatSample(
  now: ReadonlyMap<string, Sample>,
  last: ReadonlyMap<string, Sample>,
  first: ReadonlyMap<string, Sample>,
): string {
  const names = [...now.keys()].filter((name) => name.startsWith('worker'))
  const usage = medianOf(names.map((name) => usageOf(name, [last, now, now])))
  const [name = ''] = names
  const minute = ((now.get(name)?.at ?? 0) - (first.get(name)?.at ?? 0)) / 60_000
  const [rss, cpu, bytes] = [usage['RSS MB at the end'], usage['CPU %'], usage['received bytes/s']]
  return `soak: minute ${minute.toFixed(0)}: median worker ${rss.toFixed(1)} MB, ${cpu.toFixed(2)} %, ${bytes.toFixed(0)} B/s`
}

async function mostConnected(machines: readonly RigMachine[]) {
  let found: { readonly machine: RigMachine; readonly connections: number } | undefined
  for (const machine of machines) {
    const members = (await machine.members())?.members ?? []
    const connections = members.filter(({ connection }) => connection !== undefined).length
    if (connections > (found?.connections ?? -1)) found = { machine, connections }
  }
  return found
}

/** One machine at one moment. */
interface Sample extends ProcessUsage {
  /** Monotonic, in milliseconds. */
  readonly at: number
  /** Bytes received since the network interface was created. */
  readonly bytes: number
}

function sampleOf(machine: RigMachine, host: LabHost | undefined): Sample {
  const bytes = host?.receivedBytes() ?? Number.NaN
  return { at: performance.now(), bytes, ...processUsage(machine.program().pid) }
}

type Usage = Readonly<Record<(typeof COLUMNS)[number], number>>

const COLUMNS = [
  'RSS MB at first',
  'RSS MB at the end',
  'growth MB, second half',
  'PSS MB at the end',
  'CPU %',
  'CPU %, second half',
  'received bytes/s',
] as const

function usageOf(name: string, samples: readonly ReadonlyMap<string, Sample>[]): Usage {
  const [before, midway, after] = samples.map((poll) => poll.get(name))
  if (before === undefined || midway === undefined || after === undefined) throw new Error(`no sample for ${name}`)
  const seconds = (after.at - before.at) / 1000
  return {
    'RSS MB at first': before.rssMiB * MIB_IN_MB,
    'RSS MB at the end': after.rssMiB * MIB_IN_MB,
    'growth MB, second half': (after.rssMiB - midway.rssMiB) * MIB_IN_MB,
    'PSS MB at the end': after.pssMiB * MIB_IN_MB,
    'CPU %': (after.cpuMs - before.cpuMs) / seconds / 10,
    'CPU %, second half': ((after.cpuMs - midway.cpuMs) / Math.max(1, after.at - midway.at)) * 100,
    'received bytes/s': (after.bytes - before.bytes) / seconds,
  }
}

function medianOf(all: readonly Usage[]): Usage {
  const column = (name: (typeof COLUMNS)[number]) => median(all.map((usage) => usage[name]))
  return {
    'RSS MB at first': column('RSS MB at first'),
    'RSS MB at the end': column('RSS MB at the end'),
    'growth MB, second half': column('growth MB, second half'),
    'PSS MB at the end': column('PSS MB at the end'),
    'CPU %': column('CPU %'),
    'CPU %, second half': column('CPU %, second half'),
    'received bytes/s': column('received bytes/s'),
  }
}

function atMost(goal: string, measured: number, limit: number) {
  return { goal, measured, isMet: measured <= limit }
}
