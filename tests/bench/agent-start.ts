import { startMachine } from '../running/agent.ts'
import { startCoordinator } from '../running/coordinator.ts'
import type { Benchmark } from './report.ts'
import { median, quantile } from './statistics.ts'

/** Measures the time from agent start until the PIN appears on the console. */
export const agentStart: Benchmark = {
  name: 'pin',
  title: 'Time from agent start to PIN on the console',
  missing: () => undefined,
  async run({ runs, report }) {
    const coordinator = await startCoordinator()
    const times: number[] = []
    try {
      for (let run = 0; run < runs; run++) {
        report(`pin: run ${run + 1} of ${runs}`)
        const start = performance.now()
        const machine = startMachine(coordinator.url)
        try {
          await machine.pin()
          times.push(performance.now() - start)
        } finally {
          await machine.stop()
        }
      }
    } finally {
      await coordinator.stop()
    }
    return {
      name: 'pin',
      title: agentStart.title,
      rows: [{ what: 'PIN shown', numbers: { 'median ms': median(times), 'p90 ms': quantile(times, 0.9), runs } }],
      targets: [],
      notes: ['run from source, with the coordinator on loopback; polled every 25 ms'],
    }
  },
}
