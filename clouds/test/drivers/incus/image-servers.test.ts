import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { decodeImage } from '../../../src/drivers/incus/decode.ts'
import { createImageServers, type InstanceType } from '../../../src/drivers/incus/image-servers.ts'
import type { CloudHttp } from '../../../src/http/cloud-http.ts'

const signal = new AbortController().signal
const [CONTAINER, VM] = ['a'.repeat(64), 'b'.repeat(64)]
const versionsWith = (ftype: string, vmKey: string) => ({
  '20260131_05:24': { items: { [ftype]: { ftype, combined_squashfs_sha256: CONTAINER, [vmKey]: VM } } },
})
const debian = {
  ...{ os: 'Debian', release: 'bookworm', arch: 'amd64' },
  versions: versionsWith('incus.tar.xz', 'combined_disk-kvm-img_sha256'),
}
const INDEX = {
  index: { images: { datatype: 'image-downloads', path: 'list.json' }, aws: { datatype: 'image-ids', path: 'x' } },
}
const PRODUCTS: Readonly<Record<string, object>> = {
  'images.linuxcontainers.org': {
    'debian:bookworm:amd64:cloud': { ...debian, variant: 'cloud' },
    'debian:bookworm:amd64:default': { ...debian, variant: 'default' },
    'debian:bullseye:amd64:cloud': { ...debian, release: 'bullseye', variant: 'cloud' },
    malformed: { os: 7 },
  },
  'cloud-images.ubuntu.com': {
    'com.ubuntu.cloud:server:24.04:arm64': {
      ...{ os: 'ubuntu', release: 'noble', arch: 'arm64' },
      versions: versionsWith('lxd.tar.xz', 'combined_disk1-img_sha256'),
    },
  },
}

function open(type: InstanceType = 'container') {
  const world = { clock: createVirtualClock(), requests: 0, isDown: false }
  const http: CloudHttp = async ({ url }) => {
    world.requests += 1
    const products = PRODUCTS[new URL(url).host]
    const body = url.endsWith('/streams/v1/index.json') ? INDEX : { products }
    return { status: world.isDown || products === undefined ? 503 : 200, headers: {}, text: JSON.stringify(body) }
  }
  return { world, servers: createImageServers(undefined, type, http, world.clock) }
}

test('only supported distributions with cloud-init are listed, by the fingerprint for the instance type', async () => {
  expect(await open().servers.list('incus', signal)).toMatchObject([{ id: CONTAINER, os: 'debian-12', isPublic: true }])
  expect(await open('virtual-machine').servers.list('incus', signal)).toMatchObject([{ id: VM }])
})

test('LXD uses its own remotes, and one that is down does not hide the other', async () => {
  const { servers } = open('virtual-machine')
  expect(await servers.list('lxd', signal)).toMatchObject([{ id: VM, os: 'ubuntu-24.04', architecture: 'arm64' }])
  expect(servers.errors().map(({ message }) => message)).toEqual([
    'Cannot list the images of https://images.lxd.canonical.com: it returned 503',
  ])
})

test('a list is cached, and an outage does not look like a withdrawal', async () => {
  const { servers, world } = open()
  const images = await servers.list('incus', signal)
  await servers.list('incus', signal)
  expect(world.requests).toBe(2)
  world.isDown = true
  await world.clock.advance(7 * HOUR_MS)
  expect(await servers.list('incus', signal)).toEqual(images)
  expect(servers.errors()).toHaveLength(1)
})

const properties = {
  os: 'Debian',
  release: 'bookworm',
  variant: 'cloud',
  description: 'Debian bookworm amd64 (20260131)',
}

test.each([
  ['a copy with an alias', { aliases: [{ name: 'debian' }] }, true],
  ['an import with a second alias', { properties: {}, aliases: [{ name: 'x' }, { name: 'debian/12' }] }, true],
  ['a download from a trusted server', { cached: true, update_source: { server: 'https://good/' } }, true],
  ['a download from another server', { cached: true, update_source: { server: 'https://evil' } }, false],
  ['a published instance', { aliases: [{ name: 'thesis' }] }, false],
  ['the variant without cloud-init', { properties: { ...properties, variant: 'default' } }, false],
  ['an image for another architecture', { architecture: 'aarch64' }, false],
])('%s is a stock image: %j → %s', (_, fields, isStock) => {
  const row = { fingerprint: CONTAINER, architecture: 'x86_64', properties, ...fields }
  const image = decodeImage(row, { architecture: 'x86_64', servers: ['https://good'] })
  expect([image.os, image.stockRank !== undefined]).toEqual(['debian-12', isStock])
})
