import { fileURLToPath } from 'node:url'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { startProgram } from '../../program.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { until } from '../../until.ts'
import { type ProcessUsage, processUsage } from '../process-usage.ts'
import type { Benchmark, BenchRow } from '../report.ts'
import { shippedCopy } from '../shipped-copy.ts'
import { median } from '../statistics.ts'

const COORDINATORS = 5
const SETTLE_MS = 30_000
const WATCH_MS = 60_000
const BYTES_PER_MIB = 2 ** 20

/** Measures the memory and CPU use of an idle coordinator. */
export const idleCoordinator: Benchmark = {
  name: 'idle',
  title: 'An idle coordinator executable, compared with bare Fastify',
  missing: () => undefined,
  async run({ runs, report }) {
    report('idle: building the coordinator')
    await using stack = new AsyncDisposableStack()
    const { folder } = stack.use(await shippedCopy('muster-coordinator'))
    const coordinators: number[] = []
    for (let count = 0; count < Math.min(runs, COORDINATORS); count++) {
      const coordinator = await startCoordinator({ programs: folder })
      stack.defer(() => coordinator.stop())
      coordinators.push(coordinator.program().pid)
    }
    const bare = startProgram(process.execPath, [fileURLToPath(new URL('./bare-fastify.ts', import.meta.url))])
    stack.defer(() => void bare.stop())
    await until('the bare Fastify', () => /^http:\S+/m.exec(bare.stdout())?.[0])
    await systemClock.sleep(SETTLE_MS)
    report(`idle: watching ${coordinators.length} coordinators for ${WATCH_MS / 1000} s`)
    const before = [...coordinators, bare.pid].map((pid) => ({ pid, usage: processUsage(pid) }))
    await systemClock.sleep(WATCH_MS)
    const watched = before.map(({ pid, usage }) => shareOf(usage, processUsage(pid)))
    const idle = medians(watched.slice(0, -1))
    return {
      name: idleCoordinator.name,
      title: idleCoordinator.title,
      rows: [
        { what: 'coordinator', numbers: idle },
        { what: 'bare Fastify, from source', numbers: medians(watched.slice(-1)) },
      ],
      targets: [
        { goal: 'at most 100 MB', measured: idle['memory MB'], isMet: idle['memory MB'] <= 100 },
        { goal: 'at most 0.1 % of a core', measured: idle['processor %'], isMet: idle['processor %'] <= 0.1 },
      ],
      notes: [`medians of ${coordinators.length}, 30 s after startup; there are no clusters, so libp2p is not loaded`],
    }
  },
}

type Share = BenchRow['numbers'] & Record<'memory MB' | 'processor %', number>

function shareOf(before: ProcessUsage, after: ProcessUsage): Share {
  const processor = (100 * (after.cpuMs - before.cpuMs)) / WATCH_MS
  return { 'memory MB': (after.rssMiB * BYTES_PER_MIB) / 1e6, 'processor %': processor }
}

function medians(shares: readonly Share[]): Share {
  return {
    'memory MB': median(shares.map((share) => share['memory MB'])),
    'processor %': median(shares.map((share) => share['processor %'])),
  }
}
