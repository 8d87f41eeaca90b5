import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Cloud, Instance } from '@muster/clouds/cloud/cloud.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { createProcessCloud } from '@muster/clouds/drivers/process/process-cloud.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import type { GatewayDeps, GatewayEvent } from '../src/deps.ts'
import type { GatewayJob } from '../src/gateway-job.ts'
import { launchInstance } from '../src/remote/gateway-instance.ts'
import { startRun } from '../src/remote/gateway-run.ts'

const GATEWAY = 'gw0123456789'
const SITE = { gatewaySettings: {}, agentSettings: {}, forwardsPorts: false, isGatewayPublic: false }
const NO_HOST = { state: 'failed', failure: { code: 'capacity', message: 'No valid host was found' } } as const

test('a gateway whose instances fail for lack of capacity tries each flavor, and keeps only one instance', {
  tags: ['ssh'],
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-gateway-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const soldOut = new Set(['a', 'b', 'c'])
  const requested: string[] = []
  const instances = new Map<string, Instance>()
  // Like OpenStack, it accepts every request. An instance's ID is its flavor.
  const cloud: Cloud = {
    ...createProcessCloud({ folder, agentProgram: 'false', maxInstances: 0 }, systemClock),
    async create({ flavor: id, tags }) {
      const outcome = soldOut.has(id) ? NO_HOST : ({ state: 'running', failure: undefined } as const)
      requested.push(id)
      instances.set(id, { id, tags, addresses: [], createdAt: 0, ...outcome })
      return id
    },
    get: async (id) => instances.get(id),
    delete: async (id) => void instances.delete(id),
  }
  const environment = { configFolder: folder, stateFolder: folder, childEnv: process.env }
  const deps = {
    emit: (_: GatewayEvent): void => undefined,
    environment,
    findShipped: async (_name: string, _architecture: string) => '/dev/null',
    clock: systemClock,
    random: systemRandom,
    signal: new AbortController().signal,
  }
  const fallbackFlavors: GatewayJob['fallbackFlavors'] = [{ id: 'b' }, { id: 'c' }]
  const job = { spec: { gateway: GATEWAY }, flavor: { id: 'a' }, fallbackFlavors, image: { id: 'debian' } }
  const record = { id: GATEWAY, cloudName: 'site', phase: 'planned' as const, hasCoordinator: true, hostKeys: [] }
  const run = startRun(deps as GatewayDeps, job as GatewayJob, record)
  const launch = () => launchInstance(run, cloud, SITE, { id: 'state' } as Volume, [...instances.values()])

  await expect(launch()).rejects.toMatchObject({ code: 'capacity', hint: expect.stringContaining('--gateway-flavor') })
  soldOut.delete('b')
  expect(await launch()).toBe('b')
  expect(requested).toEqual(['a', 'b', 'c', 'a', 'b'])
  expect([...instances.keys()]).toEqual(['b'])
})
