import type { ClusterMachine, DeploymentWithStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { DeployedCloud } from '@muster/protocol/wire/clusters/deployments.ts'
import type { WorkerTest } from '@muster/protocol/wire/clusters/jobs.ts'
import { expect, test } from 'vitest'
import { lendingProgressOf } from '../../src/deploy/lend-machine.ts'
import { formatMachineDetails, withCurrentWork } from '../../src/status/machine-details.ts'

const WORKER = { name: 'worker-own-1', service: 'worker', cloud: 'own', slot: 1, state: 'ready' } as ClusterMachine

/** Follows a ready worker, whose head reports this result. Its neighbor has passed. */
function follow(result: WorkerTest | undefined) {
  const tests = [{ slot: 0, state: 'passed' }, ...(result === undefined ? [] : [{ slot: 1, ...result }])]
  const own = {
    ...{ name: 'own', isOnline: true, hosts: [{ slot: 1, state: 'online' }], machines: [WORKER] },
    queue: { workers: [{ service: 'worker', busy: [], tests }] },
  } as unknown as DeployedCloud
  const machines = withCurrentWork([WORKER], [], [own])
  const deployment = { clouds: [own], status: { machines } } as unknown as DeploymentWithStatus
  return {
    ...lendingProgressOf(deployment, { machine: { name: 'ws1', slot: 1, key: '' }, worker: WORKER.name }),
    detail: formatMachineDetails(machines[0]?.details).find(({ label }) => label === 'Test job')?.value,
  }
}

test('pairing ends only when the node has run a job, or if its head cannot test that', () => {
  expect(follow({ state: 'running' })).toMatchObject({ state: 'working', hasRunJob: false })
  expect(follow({ state: 'passed' })).toMatchObject({ state: 'ready', hasRunJob: true })
  expect(follow(undefined)).toMatchObject({ state: 'ready', hasRunJob: false, detail: undefined })
})

test("a failed test job shows its cause in the progress, and in the machine's details", () => {
  expect(follow({ state: 'failed', problem: 'FAILED, JobLaunchFailure' })).toMatchObject({
    state: 'failed',
    message: expect.stringContaining('JobLaunchFailure'),
    detail: 'failed: FAILED, JobLaunchFailure',
  })
})
