import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { startTwoClouds, type TwoClouds } from '../../clouds/two-clouds.ts'
import type { BenchOptions } from '../report.ts'
import { type Findings, joinFindings, timeFindings } from './findings.ts'
import { type SpotMetadata, startSpotMetadata } from './spot-metadata.ts'
import { deployWatched, type MadeMachine } from './watched-cluster.ts'

const JOINED = /has joined the cluster/
const COUNTED = /Scaling worker \d+ → \d+/
/** Interval at which the head polls its queue and a machine polls for eviction notices. */
const POLL_MS = 5_000
const NOTICE_MS = 120_000

/** Both clouds are in use from the start and have free capacity. */
const openClouds = (demand: string) => `apiVersion: muster/v1
kind: Cluster
metadata: { name: open }
services:
  - { name: head, type: fixed, demand: ${demand} }
  - { name: worker, type: scalable, max: 100, slotsPerVm: 1 }
clouds: [{ agent: north, weight: 1 }, { agent: south, weight: 1 }]
`

/** The first cloud has no capacity for a worker, and the second must start its squid first. */
const overflowCloud = (demand: string) => `apiVersion: muster/v1
kind: Cluster
metadata: { name: spare }
services:
  - { name: squid, type: fixed, placement: perCloud }
  - { name: head, type: fixed, dependsOn: [squid], demand: ${demand} }
  - { name: worker, type: scalable, max: 2, slotsPerVm: 1, dependsOn: [head, squid] }
clouds: [{ agent: north, weight: 2, max: 2 }, { agent: south, weight: 1 }]
`

/** Measures the reaction times of real heads and agents with their default timers. */
export async function reactionTimes(options: BenchOptions, openings: number): Promise<Findings> {
  await using stack = new AsyncDisposableStack()
  const metadata = await startSpotMetadata(stack)
  const clouds = await startTwoClouds(stack, [], metadata.program)
  const reactions = await growAndEvict(clouds, metadata, options)
  const opened: number[] = []
  while (opened.length < openings) opened.push(await openOverflowCloud(clouds, options))
  return joinFindings(
    [reactions, timeFindings('first cloud known to be full → worker in the next, excluding boots', opened, 150, 's')],
    'jobs, evictions and a cloud known to be full: real processes on two local clouds, with default timers',
  )
}

async function growAndEvict(clouds: TwoClouds, metadata: SpotMetadata, { runs, signal, report }: BenchOptions) {
  const cluster = await deployWatched(clouds, 'open', openClouds, signal)
  const busy: MadeMachine[] = []
  const [counted, requested, replaced]: [number[], number[], number[]] = [[], [], []]
  const takeIn = async (machine: MadeMachine) => {
    busy.push(machine)
    cluster.report(0, busy)
    await cluster.eventAfter(machine.createdAt, JOINED)
  }
  // The early worker would take the first job, and no machine would be requested.
  const head = await cluster.machineAfter(0)
  await takeIn(await cluster.machineAfter(head.createdAt))
  for (let run = 0; run < runs; run += 1) {
    await settle(signal)
    const submittedAt = cluster.report(1, busy)
    const worker = await cluster.machineAfter(submittedAt)
    const countedAt = await cluster.eventAfter(submittedAt, COUNTED)
    counted.push((countedAt - submittedAt) / 1000)
    requested.push((worker.createdAt - countedAt) / 1000)
    await takeIn(worker)

    await settle(signal)
    const noticedAt = systemClock.now()
    metadata.evict(busy.pop()?.tags.name ?? '', noticedAt + NOTICE_MS)
    const successor = await cluster.machineAfter(noticedAt)
    replaced.push((successor.createdAt - noticedAt) / 1000)
    await takeIn(successor)
    report(`autonomy: job ${counted.at(-1)} s and ${requested.at(-1)} s, eviction ${replaced.at(-1)} s`)
  }
  await cluster.remove()
  return joinFindings([
    timeFindings('job submitted → an agent has the new count', counted, 15, 's'),
    timeFindings('new count → machine requested', requested, 1, 's'),
    timeFindings('eviction notice → replacement requested', replaced, 10, 's'),
  ])
}

/** @returns seconds from job submission until a worker is requested, excluding the squid's boot time */
async function openOverflowCloud(clouds: TwoClouds, { signal, report }: BenchOptions): Promise<number> {
  const cluster = await deployWatched(clouds, 'spare', overflowCloud, signal)
  await settle(signal)
  const submittedAt = cluster.report(2, [])
  const squid = await cluster.machineAfter(submittedAt)
  const bootMs = (await cluster.eventAfter(squid.createdAt, JOINED)) - squid.createdAt
  const worker = await cluster.machineAfter(squid.createdAt)
  const seconds = (time: number) => (time - submittedAt) / 1000
  report(`autonomy: new cloud: squid at ${seconds(squid.createdAt)} s, worker at ${seconds(worker.createdAt)} s`)
  await cluster.remove()
  return seconds(worker.createdAt - bootMs)
}

/** Waits until the head has seen the last change, and then until a random moment between two polls. */
function settle(signal: AbortSignal): Promise<void> {
  return systemClock.sleep(POLL_MS * (1 + systemRandom.fraction()), signal)
}
