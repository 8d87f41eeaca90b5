import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { PeerId } from '@muster/mesh/internal/trust/membership.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createServiceFiles } from '@muster/vm-agent/cluster/service-files.ts'
import { decodeServicesDocument } from '@muster/vm-agent/cluster/services-document.ts'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../apply/tree-fixture.ts'
import { createCluster } from './cluster.ts'

const [ANN, BOB] = ['ann', 'bob'] as readonly string[] as readonly [PeerId, PeerId]
const HTTP = { name: 'http', port: 3128 }

function location(runtimeDirectory = join(temporaryDirectory(), 'run/muster')) {
  const clock = createVirtualClock()
  const cluster = createCluster(clock)
  const stopper = new AbortController()
  const warnings: string[] = []
  const log = { ...silentLog, warn: (_: object, message: string) => void warnings.push(message) }
  const service = createServiceFiles({ mesh: cluster.mesh, runtimeDirectory, clock, log })
  const run = service.run({ signal: stopper.signal, ready: () => undefined }).catch((error: unknown) => {
    if (error !== stopper.signal.reason) throw error
  })
  return {
    ...cluster,
    clock,
    warnings,
    runtimeDirectory,
    json: () => decodeServicesDocument(readFileSync(join(runtimeDirectory, 'services.json'), 'utf8')),
    env: () => readFileSync(join(runtimeDirectory, 'services.env'), 'utf8'),
    inode: (file: string) => statSync(join(runtimeDirectory, file)).ino,
    settle: () => clock.advance(1_000),
    async stop() {
      stopper.abort(new DOMException('stop', 'AbortError'))
      await run
    },
  }
}

test('the files track the directory: all instances as JSON, and the best of each service as environment variables', async () => {
  const { state, see, settle, stop, json, env, runtimeDirectory } = location()
  await settle()
  expect(json()).toMatchObject({ cluster: 'analysis', generation: 1, isStale: false, services: [] })
  state(ANN, 'squid', { address: '10.0.0.1', ports: [HTTP] })
  state(BOB, 'squid', { address: '10.1.0.2', cloud: 'south', ports: [HTTP] })
  await settle()
  expect(json()?.services).toMatchObject([{ service: 'squid', endpoints: [{ owner: ANN }, { owner: BOB }] }])
  expect(env()).toContain('MUSTER_SERVICE_SQUID_ADDRESS=10.0.0.1\nMUSTER_SERVICE_SQUID_HTTP=10.0.0.1:3128\n')
  see(ANN, 'gone')
  await settle()
  expect(json()).toMatchObject({ generation: 3, services: [{ endpoints: [{ owner: BOB }, { owner: ANN }] }] })
  expect(env()).toContain('MUSTER_SERVICE_SQUID_HTTP=10.1.0.2:3128\n')
  await stop()
  expect(readdirSync(runtimeDirectory).sort()).toEqual(['services.env', 'services.json'])
  for (const file of readdirSync(runtimeDirectory))
    expect(statSync(join(runtimeDirectory, file)).mode & 0o777, file).toBe(0o644)
})

test('a file is replaced only when its own content changes, never just because time passes', async () => {
  const { state, settle, stop, inode, json } = location()
  state(ANN, 'squid', { address: '10.0.0.1' })
  await settle()
  const [before, jsonBefore, envBefore] = [json(), inode('services.json'), inode('services.env')]
  for (let beat = 0; beat < 5; beat += 1) {
    state(ANN, 'squid', { address: '10.0.0.1' })
    await settle()
  }
  expect([inode('services.json'), inode('services.env')]).toEqual([jsonBefore, envBefore])
  state(BOB, 'squid', { address: '10.1.0.2', cloud: 'south' })
  await settle()
  expect(inode('services.env'), 'the best instance is the same').toBe(envBefore)
  expect(json()?.generation).toBe((before?.generation ?? 0) + 1)
  const [first, second] = json()?.services[0]?.endpoints ?? []
  expect(first?.changedAt, 'since when each answer is as it is').toBe(before?.services[0]?.endpoints[0]?.changedAt)
  expect(second?.changedAt).not.toBe(first?.changedAt)
  await stop()
})

test('a burst of changes is coalesced into one write', async () => {
  const { state, settle, stop, json } = location()
  await settle()
  for (let index = 0; index < 40; index += 1) state(ANN, `service-${index}`, {})
  await settle()
  expect(json()?.services).toHaveLength(40)
  expect(json()?.generation).toBeLessThanOrEqual(3)
  await stop()
})

test('an agent that stops or loses its cluster marks the file as stale, and keeps the data', async () => {
  const { state, see, setPhase, settle, stop, json, env } = location()
  state(ANN, 'squid', { address: '10.0.0.1' })
  await settle()
  const environment = env()
  setPhase({ phase: 'lapsed', problem: 'nobody renews' })
  await settle()
  expect(json()).toMatchObject({ isStale: true, services: [{ service: 'squid' }] })
  setPhase({ phase: 'member' })
  await settle()
  expect(json()).toMatchObject({ isStale: false })
  setPhase({ phase: 'left' })
  see(ANN, undefined)
  await settle()
  await stop()
  expect(json()).toMatchObject({ isStale: true, services: [{ service: 'squid', endpoints: [{ owner: ANN }] }] })
  expect(env()).toBe(environment)
})

test('a starting agent keeps the previous data until it has newer data, and continues the count', async () => {
  const first = location()
  first.state(ANN, 'squid', { address: '10.0.0.1' })
  await first.settle()
  await first.stop()
  const generation = first.json()?.generation ?? 0
  const second = location(first.runtimeDirectory)
  await second.settle()
  expect(second.json()).toMatchObject({ isStale: true, services: [{ service: 'squid' }] })
  expect(second.env()).toContain('10.0.0.1')
  second.state(BOB, 'squid', { address: '10.0.0.2' })
  await second.settle()
  expect(second.json()).toMatchObject({ isStale: false, services: [{ endpoints: [{ owner: BOB }] }] })
  expect(second.json()?.generation).toBeGreaterThan(generation)
  second.see(BOB, 'left')
  await second.settle()
  expect(second.json()).toMatchObject({ isStale: false, services: [{ service: 'squid', endpoints: [] }] })
  expect(second.env()).not.toContain('10.0.0')
  await second.stop()
})

test('the file of a killed agent is marked stale too, and a foreign file is replaced', async () => {
  const directory = temporaryDirectory()
  const killed = { version: 1, cluster: 'analysis', generation: 41, isStale: false, isCut: false }
  const services = [{ service: 'squid', endpoints: [] }]
  const changedAt = '2026-01-01T00:00:00.000Z'
  writeFileSync(join(directory, 'services.json'), JSON.stringify({ ...killed, changedAt, services }))
  const agent = location(directory)
  await agent.settle()
  expect(agent.json()).toMatchObject({ isStale: true, generation: 42, services })
  await agent.stop()
  writeFileSync(join(directory, 'services.json'), '{"services":')
  const next = location(directory)
  await next.settle()
  expect(next.json()).toMatchObject({ isStale: false, generation: 1, services: [] })
  await next.stop()
})

test('an unwritable directory is reported once, and retried', async () => {
  const top = temporaryDirectory()
  const runtimeDirectory = join(top, 'muster')
  writeFileSync(runtimeDirectory, 'in the way')
  const agent = location(runtimeDirectory)
  await agent.clock.advance(60_000)
  expect(agent.warnings).toEqual([`cannot write the service files in ${runtimeDirectory}; retrying`])
  rmSync(runtimeDirectory)
  mkdirSync(runtimeDirectory)
  await agent.clock.advance(60_000)
  expect(agent.json()).toMatchObject({ isStale: false })
  await agent.stop()
})
