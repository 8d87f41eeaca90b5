import { memoryCloud } from '@muster/cloud-agent/simulator/memory-cloud.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { newOrder } from '../../clouds/drivers/conformance.ts'
import { until } from '../../until.ts'
import type { Benchmark, BenchRow, BenchTarget } from '../report.ts'
import { startAgentHere } from './agent-here.ts'
import { agentMemory } from './cloud-agent-memory.ts'
import { COUNTED_CLOUDS, type CountedCloud } from './cloud-requests.ts'

const TOGETHER = 50
const MANY = 500
const RECORDS = 1000
const IDLE_MINUTES = 60
const STEP_MS = 10_000

/** What a cloud agent adds to what its cloud needs: time, requests, processor and memory. */
export const clouds: Benchmark = {
  name: 'clouds',
  title: 'A cloud agent: machines made together, requests to the cloud, processor and memory',
  missing: () => undefined,
  async run({ report }) {
    const rows: BenchRow[] = []
    const targets: BenchTarget[] = []
    for (const open of COUNTED_CLOUDS) {
      await using cloud = await open()
      report(`clouds: ${TOGETHER} machines at ${cloud.name}`)
      const made = await makeTogether(cloud)
      rows.push({ what: `${cloud.name}, ${TOGETHER} machines`, numbers: made })
      targets.push(atMost(`${cloud.name}: seconds above the driver alone`, made['agent s'] - made['driver s'], 2))
      targets.push(atMost(`${cloud.name}: requests for each of ${TOGETHER} machines`, made['requests each'], 4))
    }
    for (const count of [1, MANY]) {
      for (const open of COUNTED_CLOUDS) {
        await using cloud = await open()
        report(`clouds: ${count} idle machines at ${cloud.name}`)
        const perMinute = await watchIdle(cloud, count)
        rows.push({ what: `${cloud.name}, ${count} idle`, numbers: { 'requests a minute': perMinute } })
        targets.push(atMost(`${cloud.name}: requests a minute with ${count} idle machines`, perMinute, 2))
      }
    }
    report(`clouds: ${RECORDS} places`)
    const cpu = await reconcile()
    rows.push({ what: `${RECORDS} places`, numbers: cpu })
    targets.push(
      atMost(`processor seconds to compare ${RECORDS} machines with cloud and wishes`, cpu['compared, cpu s'], 1),
    )
    for (const { name, rssMiB, limit } of await agentMemory(report)) {
      rows.push({ what: `idle agent, ${name}`, numbers: { 'memory MiB': rssMiB } })
      targets.push(atMost(`${name}: MiB of memory`, rssMiB, limit))
    }
    return { name: clouds.name, title: clouds.title, rows, targets, notes: NOTES }
  },
}

const NOTES = [
  'interfaces of the clouds are played on this machine, and machines join as soon as they are made',
  `idle machines are watched for ${IDLE_MINUTES} minutes of virtual time`,
  'memory: the executables as they are shipped, a minute after their start',
]

function atMost(what: string, measured: number, limit: number): BenchTarget {
  return { goal: `${what} ≤ ${limit}`, measured, isMet: measured <= limit }
}

async function makeTogether(counted: CountedCloud) {
  const { cloud, order } = counted
  const signal = AbortSignal.timeout(300_000)
  const alone = performance.now()
  await Promise.all(Array.from({ length: TOGETHER }, () => cloud.create(newOrder(order), signal)))
  const driver = (performance.now() - alone) / 1000
  await using agent = await startAgentHere(cloud, systemClock, order)
  // What the agent asks when it starts is not for these machines.
  await until('the offer', () => counted.open() === 0 || undefined)
  const before = counted.requests()
  const began = performance.now()
  agent.desired(TOGETHER)
  await agent.joined(TOGETHER)
  const seconds = (performance.now() - began) / 1000
  return { 'driver s': driver, 'agent s': seconds, 'requests each': (counted.requests() - before) / TOGETHER }
}

/** Requests a minute of an agent whose machines are there and work. */
async function watchIdle(counted: CountedCloud, count: number): Promise<number> {
  const clock = createVirtualClock(systemClock.now())
  const starting = startAgentHere(counted.cloud, clock, counted.order)
  await clock.advance(STEP_MS)
  await using agent = await starting
  /** Answers come in real time. */
  const pass = async (minutes: number) => {
    for (let left = minutes * 60_000; left > 0; left -= STEP_MS) {
      await clock.advance(STEP_MS)
      await until('the answers of the cloud', () => counted.open() === 0 || undefined, { everyMs: 1 })
    }
  }
  agent.desired(count)
  await pass(10)
  await agent.joined(count)
  const before = counted.requests()
  await pass(IDLE_MINUTES)
  return (counted.requests() - before) / IDLE_MINUTES
}

async function reconcile() {
  const { cloud } = memoryCloud()
  await using agent = await startAgentHere(cloud, systemClock, { flavor: 'small', image: 'debian' })
  const first = process.cpuUsage()
  agent.desired(RECORDS)
  await agent.joined(RECORDS)
  const up = process.cpuUsage(first)
  const second = process.cpuUsage()
  agent.reconciler.dispatch({ type: 'listed', instances: await cloud.list(AbortSignal.timeout(1000)) })
  agent.desired(RECORDS)
  agent.reconciler.dispatch({ type: 'tick' })
  const again = process.cpuUsage(second)
  const seconds = ({ user, system }: NodeJS.CpuUsage) => (user + system) / 1e6
  return { 'brought up, cpu s': seconds(up), 'compared, cpu s': seconds(again) }
}
