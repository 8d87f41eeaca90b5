import { hash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, renameSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { UPKEEP_PROTOCOL } from '@muster/mesh/rpc/program-requests.ts'
import { signAsOwner } from '@muster/mesh/simulator/owner.ts'
import { decodeJson, encodeJson } from '@muster/protocol/encoding/json.ts'
import { Upkeep } from '@muster/protocol/wire/clusters/upkeep.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import { assert, expect, onTestFinished, test } from 'vitest'
import { openUpdates } from '../../src/update/open-updates.ts'
import { createCloud } from '../assignment/cloud-agents.ts'
import { BASE, running } from '../cluster/cluster-rig.ts'

const PROGRAM = '#!/bin/sh\necho 99.0.0\n'
const SHA256 = hash('sha256', PROGRAM)
const FOLDER = `99.0.0-${SHA256.slice(0, 12)}`
const PATIENTLY = { timeout: 30_000 }

/** A machine whose cloud agent serves `content` for the signed hash. */
async function setUp(content: string | undefined) {
  const cloud = await createCloud(1)
  onTestFinished(() => cloud.close())
  const server = createServer((_, response) => response.end(content ?? '')).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  const node = cloud.agents[0]?.node
  assert(node)
  let report: Upkeep | undefined
  node.programs.serve(UPKEEP_PROTOCOL, async (request) => {
    report = decodeJson(Upkeep, request)
    const requestedAt = node.mesh.definition()?.vmAgent?.requestedAt
    return encodeJson({
      notices: [],
      downloads: requestedAt && { requestedAt, files: content ? [{ sha256: SHA256, url }] : [] },
    })
  })
  return {
    report: () => report,
    async sign(version: number) {
      const { cluster, name, coordinator, clouds, services } = node.mesh.definition() ?? assert.fail()
      const file = { name: 'muster-agent', os: 'linux', sha256: SHA256, bytes: PROGRAM.length } as const
      const files = (['x64', 'arm64'] as const).map((arch) => ({ ...file, arch }))
      const vmAgent = { version: '99.0.0', requestedAt: `2026-01-0${version}T00:00:00Z`, files }
      await node.acceptDefinition(signAsOwner({ cluster, name, coordinator, clouds, services, version, vmAgent }).token)
    },
    async start() {
      const { root, cluster, stop } = await cloud.machine('worker')
      const stateDir = join(root, 'var/lib/muster')
      const updates = { mode: 'on', channel: 'stable', freeze: 'no', url: undefined, trialMs: 5000 } as const
      const opened = await openUpdates(
        { ...BASE, fetch: createFetch() },
        { root, stateDir, coordinatorUrl: '', updates, runs: 'baked' },
      )
      const { promise, resolve } = Promise.withResolvers<void>()
      const service = opened.service({
        clusterRelease: cluster.upkeep.release,
        busyReason: async () => undefined,
        reached: () => ({ coordinator: false, mesh: true }),
        restart: resolve,
      })
      const stopUpdates = running([service, cluster.upkeep.service(service)])
      onTestFinished(stopUpdates)
      return { versions: join(stateDir, 'versions'), exited: promise.then(stopUpdates).then(stop) }
    },
  }
}

test('tries the signed version, reports its rollback, and tries again on a new signature', async () => {
  const { start, sign, report } = await setUp(PROGRAM)
  const { versions, exited } = await start()
  await expect.poll(report, PATIENTLY).toBeDefined()
  await sign(2)
  await exited
  expect(readFileSync(join(versions, FOLDER, 'muster-agent'), 'utf8')).toBe(PROGRAM)
  // As the launcher does for three starts that crash.
  renameSync(join(versions, 'trial.3'), join(versions, 'trial.0'))
  const again = await start()
  await expect
    .poll(report, PATIENTLY)
    .toMatchObject({ upgrade: { state: 'failed', reason: expect.stringContaining('rolled back') } })
  await sign(3)
  await again.exited
  expect(readFileSync(join(versions, 'trial.3'), 'utf8')).toBe(`${FOLDER}\n`)
})

test.each([
  [PROGRAM.replace(' ', '\t'), 'failed', 'checksum mismatch'],
  [PROGRAM.repeat(1000), 'failed', 'more than the expected'],
  [undefined, 'skipped', 'does not have this build'],
])('runs nothing but the signed file (%#)', async (content, state, reason) => {
  const { start, sign, report } = await setUp(content)
  await sign(2)
  await start()
  await expect.poll(report, PATIENTLY).toMatchObject({ upgrade: { state, reason: expect.stringContaining(reason) } })
})
