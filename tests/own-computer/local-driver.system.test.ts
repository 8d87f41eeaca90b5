import { hash } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { open as openFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { openLocalCloud } from '@muster/clouds/drivers/local/local-cloud.ts'
import { execute, isListening } from '@muster/clouds/hypervisors/qemu/monitor.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type CloudBed, describeCloud } from '../clouds/drivers/conformance.ts'
import { newOrder, reaches, running } from '../clouds/drivers/instance-steps.ts'
import { volumeSteps } from '../clouds/drivers/volume-conformance.ts'
import { signal, testHost, writeTinyImage } from '../hypervisors/tiny-guest.ts'
import { until } from '../until.ts'

const host = testHost('/usr/bin')

/** The driver with real QEMU, and with a mirror whose Debian is a boot sector. */
async function openBed() {
  const root = mkdtempSync(join(tmpdir(), 'muster-local-'))
  // Too long for the path of a socket, and with a character that separates QEMU's options.
  const folder = join(root, 'a, b'.padEnd(110, 'c'))
  const image = readFileSync(writeTinyImage(root))
  const checksums = `${hash('sha512', image)}  debian-12-generic-amd64.qcow2\n`
  const mirror = createServer(({ url }, response) => response.end(url?.endsWith('SUMS') ? checksums : image))
  await once(mirror.listen(0, '127.0.0.1'), 'listening')
  const environment = {
    MUSTER_EMULATE: '1',
    MUSTER_IMAGE_MIRROR: `http://127.0.0.1:${(mirror.address() as AddressInfo).port}`,
  }
  const open = (cpus = 4) =>
    openLocalCloud(
      { folder, images_folder: undefined, cpus, memory_gib: 8 },
      { clock: systemClock, environment, stateFolder: root },
    )
  let cloud = open()
  const folderOf = (id: string) => join(folder, 'machines', id)
  const hub = join(folder, 'network')
  const bed: CloudBed = {
    cloud: new Proxy<Cloud>(cloud, { get: (_, key) => Reflect.get(cloud, key) }),
    flavor: 'c1-m2',
    image: 'debian-12',
    withWrongCredentials: undefined,
    userDataOf: async (id) => readIsoFile(readFileSync(join(folderOf(id), 'seed.iso')), 'USER-DATA'),
    bootOf: (id) => until('the boot', async () => (await cloud.console(id, signal)) || undefined),
    interruptions: {
      'a crash': async (id) => kill(folderOf(id)),
      'a pause': (id) => execute(host, folderOf(id), 'stop', signal),
    },
    leftovers: async () => [
      ...(await namesIn(join(folder, 'machines'))),
      ...((await isListening(host, hub)) ? ['hub'] : []),
    ],
    volumes: { leftovers: () => namesIn(join(folder, 'volumes')) },
    async limitInstances(count) {
      cloud = open(count)
    },
    async close() {
      mirror.close()
      for (const id of await namesIn(join(folder, 'machines'))) await cloud.delete(id, signal)
      rmSync(root, { recursive: true })
    },
  }
  return { ...bed, folderOf, hub }
}

/** A directory record has the file's sector at offset 2, its size at 10 and its name at 33 (ECMA-119, 9.1). */
function readIsoFile(iso: Buffer, name: string): string {
  const record = iso.indexOf(name) - 33
  const start = iso.readUInt32LE(record + 2) * 2048
  return iso.toString('utf8', start, start + iso.readUInt32LE(record + 10))
}

function kill(folder: string): void {
  process.kill(Number(readFileSync(join(folder, 'qemu.pid'), 'utf8')), 'SIGKILL')
}

async function bedWithMachine(keepsDisk = true) {
  const bed = await openBed()
  onTestFinished(bed.close)
  return { ...bed, id: await bed.cloud.create({ ...newOrder(bed), keepsDisk }, signal) }
}

describe('the local driver', { tags: ['x64', 'qemu-system-x86_64', 'qemu-img'] }, () => {
  describeCloud('this computer', openBed)

  test('starts a crashed machine with its volume, and with another ssh port if its own was taken', async () => {
    const bed = await bedWithMachine()
    const { cloud, id } = bed
    const steps = volumeSteps(bed, signal)
    const volume = await steps.create()
    await steps.attach(volume.id, id)
    const before = await running(cloud, id, signal)
    kill(bed.folderOf(id))
    await reaches('stopped', cloud, id, signal)
    await using other = createServer().listen(before.ssh?.port, '127.0.0.1')
    await once(other, 'listening')
    await cloud.start(id, signal)
    const after = await running(cloud, id, signal)
    expect(after.addresses).toEqual(before.addresses)
    expect(after.ssh?.port).not.toBe(before.ssh?.port)
    const disks = async () => JSON.stringify(await execute(host, bed.folderOf(id), 'query-block', signal))
    expect(await disks()).toContain(volume.id)
    await steps.detach(volume.id, id)
    expect(await disks()).not.toContain(volume.id)
  })

  test('reports a crashed worker as ending, but not one that was stopped on request', async () => {
    const bed = await bedWithMachine(false)
    const other = await bed.cloud.create(newOrder(bed), signal)
    await bed.bootOf(other)
    await bed.cloud.stop(other, signal)
    kill(bed.folderOf(bed.id))
    await expect.poll(() => bed.cloud.get(bed.id, signal)).toMatchObject({ state: 'ending' })
    expect(await bed.cloud.get(other, signal)).toMatchObject({ state: 'stopped' })
  })

  test('shuts a machine with a volume down before deleting it', async () => {
    const bed = await bedWithMachine()
    const steps = volumeSteps(bed, signal)
    await steps.attach((await steps.create()).id, bed.id)
    await bed.bootOf(bed.id)
    await using output = await openFile(join(bed.folderOf(bed.id), 'console.log'))
    await bed.cloud.delete(bed.id, signal)
    expect(await output.readFile('utf8')).toBe('1!')
  })

  test('connects machines in a private folder, also after the hub was killed', async () => {
    const bed = await bedWithMachine()
    const receiver = bed.folderOf(await bed.cloud.create(newOrder(bed), signal))
    expect(statSync(bed.hub).mode & 0o777).toBe(0o700)
    kill(bed.hub)
    await expect.poll(() => isListening(host, bed.hub)).toBe(false)
    await bed.cloud.list(signal)
    await execute(host, receiver, 'object-add', signal, {
      'qom-type': 'filter-dump',
      id: 'dump',
      netdev: 'hub',
      file: 'frames',
    })
    await execute(host, bed.folderOf(bed.id), 'announce-self', signal, { initial: 50, max: 500, rounds: 5, step: 100 })
    await expect.poll(() => readFileSync(join(receiver, 'frames'), 'hex')).toContain('5254004d5500')
  })

  test('keeps concurrent launches within the quota, and gives each machine its own address', async () => {
    const bed = await bedWithMachine()
    await bed.limitInstances(3)
    await Promise.allSettled([1, 2, 3, 4].map(() => bed.cloud.create(newOrder(bed), signal)))
    const addresses = (await bed.cloud.list(signal)).flatMap((instance) => instance.addresses)
    expect(addresses.toSorted()).toEqual(['10.0.2.130', '10.0.2.131', '10.0.2.132'])
  })

  test('never takes a damaged record for a deleted machine, and boots no file that a request names', async () => {
    const bed = await bedWithMachine()
    const image = join(bed.folderOf(bed.id), 'disk.qcow2')
    await expect(bed.cloud.create({ ...newOrder(bed), image }, signal)).rejects.toThrow('There is no image')
    writeFileSync(join(bed.folderOf(bed.id), 'record.json'), '{')
    await expect(bed.cloud.get(bed.id, signal)).rejects.toMatchObject({ code: 'unavailable' })
  })
})
