import { describe, expect, test } from 'vitest'
import { assignJobs } from '../../src/autoscaler/assign-jobs.ts'
import { CLOSED, type CloudScene, decideIn } from './cloud-snapshots.ts'

const priced = (price: number) => ({ workers: { price, currency: 'EUR' } })
const OPEN = { response: { phase: { ...CLOSED, state: 'open' } } } as const

describe('new workers', () => {
  test.each<[string, CloudScene, CloudScene, readonly number[]]>([
    ['go to the first cloud, also if only the second has prices', {}, priced(0.1), [4, 0]],
    ['go to the first cloud, also if the second is cheaper', priced(2), priced(1), [4, 0]],
    ['overflow at its max', { max: 3 }, {}, [3, 1]],
    ['overflow at its quota', { response: { quota: 1 } }, {}, [1, 3]],
    ['overflow while it rejects launches', { workers: { refusal: 'no capacity' } }, {}, [0, 4]],
    ['avoid its spot evictions', { workers: { isEvicting: true } }, {}, [0, 4]],
    ['follow a move', {}, { response: { isDestination: true } }, [0, 4]],
    ['keep the min of a later cloud', {}, { min: 1 }, [3, 1]],
    ['are spread if both have a weight', { weight: 1 }, { weight: 3 }, [1, 3]],
    ['are not spread to an appended cloud', { weight: 1 }, {}, [4, 0]],
    ['wait while the first cloud is starting', { response: { isReady: false } }, {}, [0, 0]],
    ['wait until an earlier cloud has opened', { response: { isReady: false, phase: CLOSED } }, OPEN, [0, 0]],
    ['pass over one that failed to open', { response: { phase: { ...CLOSED, failures: 1 } } }, OPEN, [0, 4]],
  ])('%s', (_, site, aws, counts) => {
    expect(Object.values(decideIn({ site, aws }, { jobs: 4 }).counts)).toEqual(counts)
  })

  test('overflow once the first cloud has not been ready for five minutes', () => {
    const { counts } = decideIn({ site: { response: { isReady: false } }, aws: {} }, { jobs: 4, afterMs: 300_000 })
    expect(counts).toEqual({ site: 0, aws: 4 })
  })

  test('open the first cloud at once if the head is elsewhere', () => {
    const { phases } = decideIn({ site: { response: { isReady: false, phase: CLOSED } }, aws: {} }, { jobs: 4 })
    expect(phases.get('site')?.state).toBe('opening')
  })

  test('go by price only with moveForPrice, and to the cloud that a job names', () => {
    const scene = { site: priced(2), aws: priced(1) }
    expect(decideIn(scene, { jobs: 4, service: { moveForPrice: true } }).counts).toEqual({ site: 0, aws: 4 })
    expect(decideIn(scene, { jobs: 4, job: { needs: [['aws']] } }).counts).toEqual({ site: 0, aws: 4 })
  })

  test('are of a larger type if the first cloud has no flavor for the smallest', () => {
    const [small, large] = [2, 8].map((slots) => ({ name: `${slots}`, min: 0, max: 9, slots, idleMs: 1 }))
    if (small === undefined || large === undefined) throw new Error('no services')
    const shapes = [small, large].flatMap((service) =>
      ['site', 'aws'].map((cloud) => ({
        ...{ service, cloud, maxCount: 9, memoryMiB: undefined, gpus: undefined, features: [] },
        ...(service === small && cloud === 'site' ? { isUnobtainable: true } : { cpus: service.slots }),
      })),
    )
    const serviceIn = (...names: readonly string[]) =>
      assignJobs(
        [{ slots: 1, jobs: 1 }],
        [small, large],
        shapes,
        names.map((name) => ({ name })),
      ).assigned[0]?.service
    expect([serviceIn('site', 'aws'), serviceIn('aws', 'site')]).toEqual([large, small])
  })
})

describe('idle workers', () => {
  const [idle, busy] = [0, 1].map((usedSlots) => ({ workers: { live: 2 }, usedSlots }))
  /** The counts once the idle timeout of the first scene's idle workers is over. */
  const countsAfter = (first: CloudScene | undefined, then: CloudScene | undefined, min: number) => {
    const { state } = decideIn({ site: { ...idle }, aws: { ...first } }, { service: { min } })
    return decideIn({ site: { ...idle }, aws: { ...then } }, { service: { min }, state, afterMs: 60_000 }).counts
  }

  test('leave the last cloud first', () => {
    expect(countsAfter(idle, idle, 1)).toEqual({ site: 1, aws: 0 })
    expect(countsAfter(idle, idle, 3)).toEqual({ site: 2, aws: 1 })
    expect(countsAfter(busy, idle, 0)).toEqual({ site: 2, aws: 2 })
  })

  test('do not wait for busy ones, except those that min keeps in the end', () => {
    expect(countsAfter(busy, busy, 0)).toEqual({ site: 0, aws: 2 })
    expect(countsAfter(busy, busy, 1)).toEqual({ site: 1, aws: 2 })
  })

  test("leave the first cloud if a later cloud's min keeps enough", () => {
    expect(countsAfter({ ...idle, min: 1 }, { ...idle, min: 1 }, 1)).toEqual({ site: 0, aws: 1 })
  })
})

test('a lower max removes the workers of the last cloud', () => {
  const scene = { site: { workers: { live: 2 } }, aws: { workers: { live: 2 } } }
  expect(decideIn(scene, { service: { max: 3 } }).counts).toEqual({ site: 2, aws: 1 })
})
