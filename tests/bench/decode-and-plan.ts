import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { Bench } from 'tinybench'
import { FACTS } from '../browser/contexts/contexts-entry.ts'
import { LIBRARY, readLibrary } from '../library.ts'
import type { Benchmark, BenchRow } from './report.ts'

/** Measures the time to parse and plan each library context. */
export const decodeAndPlan: Benchmark = {
  name: 'decode',
  title: 'Parsing and planning a context',
  missing: () => undefined,
  async run({ loadSeconds }) {
    const bench = new Bench({ time: loadSeconds * 250, warmupTime: 200 })
    const texts = new Map(LIBRARY.map((name) => [name, readLibrary(name)]))
    for (const [name, text] of texts) bench.add(name, () => planContext(decodeContext(text), FACTS))
    await bench.run()
    const rows = bench.tasks.map(({ name, result }): BenchRow => {
      if (!('latency' in result)) throw new Error(`${name} was not measured: ${result.state}`)
      const bytes = Buffer.byteLength(texts.get(name) ?? '')
      return {
        what: name,
        numbers: {
          bytes,
          'median µs': result.latency.p50 * 1000,
          'p99 µs': result.latency.p99 * 1000,
          'contexts/s': 1000 / result.latency.p50,
          'MB/s': bytes / result.latency.p50 / 1000,
        },
      }
    })
    return { name: this.name, title: this.title, rows, targets: [], notes: ['in one process, warm; no file is read'] }
  },
}
