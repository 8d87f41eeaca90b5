import { startSignOnWorld } from '../../sso/sign-on-world.ts'
import { createVisitor } from '../../sso/visitor.ts'
import { processUsage } from '../process-usage.ts'
import type { Benchmark } from '../report.ts'

/** Number of warm-up sign-ins, which load the library and trigger JIT compilation. */
const WARM_UP = 50
const MOST_MS = 20

/** Measures the coordinator's CPU time for one single sign-on, from the button to the session. */
export const signIn: Benchmark = {
  name: 'sign-in',
  title: 'Signing in with an identity provider',
  missing: () => undefined,
  async run({ runs, report }) {
    const world = await startSignOnWorld([{ login: 'alice', name: 'Alice Example', groups: ['atlas', 'staff'] }])
    try {
      const signInOften = async (count: number) => {
        const before = processUsage(world.coordinator.program().pid).cpuMs
        for (let done = 0; done < count; done += 1) await createVisitor(world.coordinator.url).signIn('lab', 'alice')
        return (processUsage(world.coordinator.program().pid).cpuMs - before) / count
      }
      report('sign-in: signing in')
      const first = await signInOften(1)
      await signInOften(WARM_UP)
      const count = runs * 10
      const cpuMs = await signInOften(count)
      return {
        name: signIn.name,
        title: signIn.title,
        rows: [
          { what: 'first sign-in', numbers: { 'CPU ms': first } },
          { what: `mean of ${count} later sign-ins`, numbers: { 'CPU ms': cpuMs } },
        ],
        targets: [{ goal: `at most ${MOST_MS} ms of coordinator CPU time`, measured: cpuMs, isMet: cpuMs <= MOST_MS }],
        notes: ['the provider runs in a separate process and is not counted'],
      }
    } finally {
      await world.stop()
    }
  },
}
