import { sampleDeployment } from '@muster/cloud-agent/simulator/sample-deployment.ts'
import { expect, test } from 'vitest'
import { clusterUsage, reportedQueue } from '../../src/coordinator-sync/cluster-usage.ts'
import { terminationOf } from '../../src/lifecycle/instance-record.ts'
import { machines } from '../deployments/signed-deployment.ts'
import { SAMPLE_SIZE, sampleRecord } from '../lifecycle/sample-record.ts'

const DEPLOYMENT = sampleDeployment({
  definition: {
    services: [
      { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
      { name: 'worker', kind: 'scalable', slotsPerVm: 4 },
    ],
    clouds: [{ name: 'here' }],
  },
  machines: [machines('head', 1), machines('worker', 0)],
})
const size = { ...SAMPLE_SIZE, price: { amount: 0.5, currency: 'EUR' } }
const RECORDS = [
  sampleRecord({ slot: { service: 'head' }, phase: 'joined', size }),
  sampleRecord({ slot: { slot: 0 }, phase: 'joined', size }),
  sampleRecord({ slot: { slot: 1 }, phase: 'draining', termination: terminationOf('scale-down'), size }),
  sampleRecord({ slot: { slot: 2 }, phase: 'pending', size }),
]

test("reports a cluster's running and desired counts and its queue's demand", () => {
  const targets = [{ service: 'worker', count: 2, idle: [], why: [] }]
  const known = { generation: 1, number: 1, at: 0, targets, loads: [{ service: 'worker', waiting: 9, unused: 0 }] }
  const use = { desired: 3, running: 2, draining: 1, hourly: [{ amount: 1.5, currency: 'EUR' }] }
  expect(clusterUsage(DEPLOYMENT, RECORDS, known, 60_000)).toEqual({ ...use, demand: 3 })
  expect(clusterUsage(DEPLOYMENT, RECORDS, known, 600_000)).toEqual(use)
  expect(clusterUsage(DEPLOYMENT, RECORDS, undefined, 0).desired).toBe(1)
  expect(clusterUsage({ ...DEPLOYMENT, isTerminating: true }, RECORDS, known, 0).desired).toBe(0)
})

test('job counts are stale once the head is silent, or sends targets without them', () => {
  const activity = { jobs: { running: 1, pending: 2 }, workers: [] }
  const known = { generation: 1, at: 0, targets: [], queue: { at: 0, services: [], activity } }
  const stale = { ...activity, staleSince: expect.stringMatching(/^1970-01-01T00:00:00/) }
  expect(reportedQueue(known, 60_000)).toEqual(activity)
  expect(reportedQueue(known, 600_000)).toEqual(stale)
  expect(reportedQueue({ ...known, at: 5000 }, 5000)).toEqual(stale)
})
