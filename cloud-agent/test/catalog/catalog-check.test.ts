import { expect, test } from 'vitest'
import { CATALOG_PENDING, createCatalogCheck, guestImageIds } from '../../src/catalog/catalog-check.ts'
import { toWireCatalog } from '../../src/catalog/wire-catalog.ts'
import type { CloudCatalog, Image } from '../../src/cloud/cloud.ts'

const imageOf = (name: string, isPublic = false): Image => ({
  id: `id-${name}`,
  name,
  tags: [],
  isPublic,
  minDiskGiB: undefined,
  minMemoryMiB: undefined,
})
const IMAGES = [imageOf('debian', true), imageOf('base'), imageOf('team.1'), imageOf('teamx1'), imageOf('snapshot')]
const SIZE = { flavor: 'small', cpus: 2, memoryMiB: 2048, price: undefined }
const CATALOG: CloudCatalog = {
  flavors: [{ id: 'small', name: 'small', ...SIZE, diskGiB: undefined, tags: [] }],
  images: IMAGES,
  quota: { instances: undefined, cpus: undefined, memoryMiB: undefined },
}
const SETTINGS = { defaultImage: 'base', guestImages: ['team.*'] }
const REQUEST = { flavor: 'small', image: 'id-debian', isGuest: true }

test('guests get public images, the default image and the listed ones', () => {
  expect([...guestImageIds(IMAGES, SETTINGS)]).toEqual(['id-debian', 'id-base', 'id-team.1'])
  expect([...guestImageIds([imageOf('only')], { defaultImage: undefined, guestImages: [] })]).toEqual(['id-only'])
  const { images } = toWireCatalog(CATALOG, { ...SETTINGS, maxUserDataBytes: 1, hasSpot: false })
  expect(images.filter(({ isOwnerOnly }) => isOwnerOnly).map(({ name }) => name)).toEqual(['teamx1', 'snapshot'])
})

test.each([
  [{}, undefined],
  [{ flavor: 'huge' }, 'this cloud does not offer the flavor huge'],
  [{ flavor: 'huge', isGuest: false }, 'this cloud does not offer the flavor huge'],
  [{ image: 'other', isGuest: false }, 'this cloud does not offer the image other'],
  [{ image: 'id-snapshot' }, 'this cloud does not offer the image id-snapshot'],
  [{ image: 'id-snapshot', isGuest: false }, undefined],
])('a request with %j: %s', (change, refusal) => {
  expect(createCatalogCheck(() => CATALOG, SETTINGS)({ ...REQUEST, ...change }, SIZE)).toBe(refusal)
})

test('nothing is offered before the catalog has loaded, or after it was withdrawn', () => {
  const catalogs = [undefined, CATALOG, { ...CATALOG, flavors: [] }]
  const check = createCatalogCheck(() => catalogs.shift(), SETTINGS)
  expect([check(REQUEST), check(REQUEST), check(REQUEST)]).toEqual([
    CATALOG_PENDING,
    undefined,
    expect.stringContaining('flavor'),
  ])
})

test.each([{ flavor: 'tiny' }, { cpus: 0 }, { memoryMiB: 1 }, { price: { amount: 0, currency: 'EUR' } }])(
  'a record that would be counted with %j cannot launch',
  (change) => {
    expect(createCatalogCheck(() => CATALOG, SETTINGS)(REQUEST, { ...SIZE, ...change })).toContain('has changed')
  },
)
