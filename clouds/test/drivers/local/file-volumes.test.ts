import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createKeyedMutex } from '@muster/runtime/async/mutex.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { volumeName } from '../../../src/cloud/instance-name.ts'
import { fileVolumes } from '../../../src/drivers/local/file-volumes.ts'
import { openRecords } from '../../../src/drivers/local/records.ts'
import type { Host } from '../../../src/hypervisors/hypervisor.ts'

const MACHINE = 'muster-abcdefghijklmnopqrst'
const REQUEST = { tags: { name: volumeName('home'), agent: 'a1', label: 'home' }, sizeGiB: 1, flavor: '', image: '' }
const { signal } = new AbortController()

test('a volume is created once, cannot be deleted while its machine exists, and outlives it', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-volumes-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const records = openRecords(folder)
  const host: Host = {
    platform: 'linux',
    architecture: 'x64',
    childEnv: {},
    variables: {},
    imagesFolder: folder,
    clock: systemClock,
  }
  const volumes = fileVolumes(host, records, createKeyedMutex())
  const id = await volumes.create(REQUEST, signal)
  await expect(volumes.attach(id, MACHINE, signal)).rejects.toMatchObject({ code: 'invalid' })
  await records.machines.write(MACHINE, {
    tags: { name: MACHINE, agent: 'a1' },
    createdAt: 0,
    cpus: 1,
    memoryMiB: 1,
    hubPort: 1,
    sshPort: 2,
  })
  await volumes.attach(id, MACHINE, signal)
  await volumes.create(REQUEST, signal)
  await expect(volumes.delete(id, signal)).rejects.toMatchObject({ code: 'conflict' })
  await records.machines.remove(MACHINE)
  expect(await volumes.get(id, signal)).toMatchObject({ isShareable: false, attachments: [] })
  await volumes.delete(id, signal)
  expect([await volumes.get(id, signal), existsSync(records.volumes.folderOf(id))]).toEqual([undefined, false])
})
