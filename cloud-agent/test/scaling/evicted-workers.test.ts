import {
  countUnreplaced,
  flagEvictionsAsReported,
  settleReportedEvictions,
  trackEvictions,
} from '@muster/cloud-agent/scaling/evicted-workers.ts'
import { effectiveTargetCount } from '@muster/cloud-agent/scaling/scaling-targets.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { terminationOf } from '../../src/lifecycle/instance-record.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
    { name: 'worker', kind: 'scalable', spot: { share: 1 } },
  ],
  clouds: [{ name: 'here' }, { name: 'there' }],
}
const before = sampleRecord({ phase: 'joined', capacityType: 'spot' })
const after = { ...before, phase: 'draining', termination: terminationOf('evicted') } as const
const EVICTED = trackEvictions([], { before, after }, DEFINITION)

test('a request from the head settles only the evictions that were reported to it', () => {
  expect(countUnreplaced(settleReportedEvictions(EVICTED, []), 'worker')).toBe(1)
  expect(countUnreplaced(flagEvictionsAsReported(EVICTED), 'worker')).toBe(1)
  expect(countUnreplaced(settleReportedEvictions(flagEvictionsAsReported(EVICTED), [after]), 'worker')).toBe(0)
  expect(settleReportedEvictions(flagEvictionsAsReported(EVICTED), [])).toEqual([])
})

test('a withdrawn notice needs no replacement, and a second notice is handled locally', () => {
  const withdrawn = trackEvictions(EVICTED, { before: after, after: before }, DEFINITION)
  expect(countUnreplaced(withdrawn, 'worker')).toBe(0)
  expect(countUnreplaced(trackEvictions(withdrawn, { before, after }, DEFINITION), 'worker')).toBe(0)
})

test('without a queue, evictions do not wait for a head', () => {
  expect(trackEvictions([], { before, after }, { ...DEFINITION, services: DEFINITION.services.slice(1) })).toEqual([])
})

test('an evicted worker is not replaced while the head is unreachable, because demand is unknown', () => {
  const target = { service: 'worker', count: 3, idle: [], why: [] }
  const known = { generation: 1, at: 0, targets: [target] }
  expect(effectiveTargetCount({ ...known, evicted: [...EVICTED] }, target, 2, 1000)).toBe(2)
  // With fallback, the agent replaces the worker itself, but only if the head's targets are recent.
  expect([effectiveTargetCount(known, target, 2, 119_000), effectiveTargetCount(known, target, 2, 120_000)]).toEqual([
    3, 2,
  ])
})
