import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import { backupPaths, type GatewayRecord } from '../src/access/gateway-records.ts'
import type { GatewayDeps } from '../src/deps.ts'
import type { GatewayJob } from '../src/gateway-job.ts'
import { checkLostState } from '../src/remote/gateway-backups.ts'
import { ensureVolume } from '../src/remote/gateway-instance.ts'
import { startRun } from '../src/remote/gateway-run.ts'
import type { Survey } from '../src/remote/survey.ts'

const ID = 'gw0123456789'

function createLaptop(resources: readonly object[] = []) {
  const folder = mkdtempSync(join(tmpdir(), 'muster-gateway-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const environment = { configFolder: folder, stateFolder: folder }
  const deps = {
    environment,
    clock: systemClock,
    random: systemRandom,
    signal: AbortSignal.any([]),
    emit: () => undefined,
  } as unknown as GatewayDeps
  const job = {
    ...{ spec: { gateway: ID }, cloudName: 'site', owner: 'ada', coordinator: { type: 'own' } },
    ...{ flavor: { id: 'small' }, image: { id: 'debian' }, infrastructure: { list: async () => resources } },
  } as unknown as GatewayJob
  return { deps, job }
}

test.each([
  ['was just created', undefined, ['volume']],
  ['has held the state', { id: 'volume', state: 'failed' } as Volume, []],
])('a failed state volume that %s is deleted only if it is new', async (_, existing, expected) => {
  const { deps, job } = createLaptop()
  const deleted: string[] = []
  const volumes = {
    find: async () => [],
    create: async () => 'volume',
    get: async () => ({ state: 'failed' }),
    delete: async (id: string) => deleted.push(id),
  }
  const run = startRun(deps, job, {
    id: ID,
    cloudName: 'site',
    phase: 'planned',
    hasCoordinator: true,
  } as GatewayRecord)
  await expect(ensureVolume(run, { volumes } as unknown as Cloud, existing)).rejects.toThrow('has failed')
  expect(deleted).toEqual(expected)
})

test('a gateway that has machines does not start afresh without a backup', async () => {
  const { deps, job } = createLaptop()
  await checkLostState(deps, job, { hasMachines: false } as Survey)
  await expect(checkLostState(deps, job, { hasMachines: true } as Survey)).rejects.toThrow('has no backup')
})

test.each([
  [{ gateway: ID, kind: 'network' }, true],
  [{ gateway: ID, kind: 'image' }, false],
  [{ gateway: 'gwffffffffff', kind: 'network' }, false],
])('a backup is retired only if nothing is left of its gateway: %j', async (resource, isKept) => {
  const { deps, job } = createLaptop([resource])
  const { sealed, retired } = backupPaths(deps, ID)
  mkdirSync(dirname(sealed), { recursive: true })
  writeFileSync(sealed, 'backup')
  await checkLostState(deps, job, { hasMachines: false } as Survey)
  expect([existsSync(sealed), existsSync(retired)]).toEqual([isKept, !isKept])
})
