import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { Enrollment } from '@muster/cloud-agent/enrollment/enrollment.ts'
import { BACKUP_FILES } from '@muster/cloud-agent/gateway/state-backup.ts'
import { stateVolumeTags } from '@muster/clouds/cloud/gateway-names.ts'
import { GATEWAY_STATE_FOLDER, GatewayPortsSchema } from '@muster/clouds/cloud/gateway-setup.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { backupPaths } from '@muster/gateway/access/gateway-records.ts'
import type { GatewayDeps } from '@muster/gateway/deps.ts'
import { groupByGateway } from '@muster/gateway/inventory.ts'
import { readBackup } from '@muster/gateway/remote/gateway-backups.ts'
import { encodeJson } from '@muster/protocol/encoding/json.ts'
import { sealFor } from '@muster/protocol/orders/sealed.ts'
import { Value } from 'typebox/value'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { SampleGateway, SampleUsers } from './coordinator-sample.ts'
import { RELEASES } from './releases.ts'

async function readSample(version: string) {
  const read = async (name: string) =>
    JSON.parse(await readFile(join(import.meta.dirname, 'samples', version, 'coordinator/sqlite', name), 'utf8'))
  const [gateway, { client }]: [SampleGateway, SampleUsers] = [await read('gateway.json'), await read('users.json')]
  const folder = await mkdtemp(join(tmpdir(), 'muster-release-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const environment = { configFolder: folder, stateFolder: folder }
  const deps = { environment, device: { listClients: async () => [client] } } as unknown as GatewayDeps
  async function openBackup(sealed: string) {
    const path = backupPaths(deps, gateway.id).sealed
    await mkdir(dirname(path), { recursive: true })
    await writeFile(path, sealed)
    return await readBackup(deps, gateway.id)
  }
  return { gateway, client, openBackup }
}

describe.each(RELEASES)('the gateway of $version', ({ version }) => {
  test('has a state volume that is found, and ports that are understood', async () => {
    const { id, volume: tags, ports } = (await readSample(version)).gateway
    const volume = { id: 'state', tags, state: 'ready', sizeGiB: 1, attachments: [] } as unknown as Volume
    const found = groupByGateway({ instances: [], volumes: [volume], infrastructure: [] })
    expect(found).toMatchObject([{ gateway: id, stateVolumes: [volume] }])
    expect(stateVolumeTags(id, 'ada@laptop', 1)).toEqual(tags)
    expect(Value.Errors(GatewayPortsSchema, ports)).toEqual([])
  })

  test('has a backup that opens, and that is restored whole', async () => {
    const { gateway, openBackup } = await readSample(version)
    const { files = {} } = (await openBackup(gateway.backup)) ?? {}
    expect(BACKUP_FILES).toEqual(expect.arrayContaining(Object.keys(files)))
    const enrollment = gunzipSync(Buffer.from(files[`${GATEWAY_STATE_FOLDER}/agent/enrollment.json`] ?? '', 'base64'))
    expect(Value.Errors(Enrollment, JSON.parse(enrollment.toString()))).toEqual([])
  })
})

test('a backup that is newer, cut off or empty is an error', async () => {
  const { gateway, client, openBackup } = await readSample('0.5.0')
  const recipients = client.keyring.clients.map(({ sealing }) => sealing)
  const newer = await sealFor(recipients, encodeJson({ format: 99, files: {} }))
  await expect(openBackup(newer)).rejects.toMatchObject({ code: 'state-newer' })
  for (const text of [gateway.backup.slice(0, 200), ''])
    await expect(openBackup(text)).rejects.toMatchObject({ code: 'state-damaged' })
})
