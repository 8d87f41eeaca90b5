import { startSignOnWorld } from '../../sso/sign-on-world.ts'
import { createVisitor } from '../../sso/visitor.ts'
import { processUsage } from '../process-usage.ts'
import type { Benchmark } from '../report.ts'

/** The first ones load the library, and compile what they run. */
const WARM_UP = 50
const MOST_MS = 20

/** Processor time of the coordinator for one sign-in at an identity provider, from the button to the session. */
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
          { what: 'the first one', numbers: { 'processor, ms': first } },
          { what: `each of ${count} later ones`, numbers: { 'processor, ms': cpuMs } },
        ],
        targets: [{ goal: `at most ${MOST_MS} ms of the coordinator`, measured: cpuMs, isMet: cpuMs <= MOST_MS }],
        notes: ['the provider is another process, and is not counted'],
      }
    } finally {
      await world.stop()
    }
  },
}
