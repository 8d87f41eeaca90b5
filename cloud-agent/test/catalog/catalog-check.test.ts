import { type ImageSettings, rankImages } from '@muster/clouds/cloud/catalog-images.ts'
import type { CloudCatalog, Image } from '@muster/clouds/cloud/cloud.ts'
import { toWireCatalog } from '@muster/clouds/cloud/wire-catalog.ts'
import { describe, expect, test } from 'vitest'
import { CATALOG_PENDING, createCatalogCheck, type Requested } from '../../src/catalog/catalog-check.ts'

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
const REQUEST = { cloud: 'here', flavor: 'small', image: 'id-debian', spec: undefined, isGuest: true }

const guestImageIds = (images: readonly Image[], settings: ImageSettings) =>
  rankImages(images, settings).images.flatMap(({ id, isOwnerOnly }) => (isOwnerOnly ? [] : [id]))

test('guests get public images, the default image and the listed ones', () => {
  expect(guestImageIds(IMAGES, SETTINGS)).toEqual(['id-debian', 'id-base', 'id-team.1'])
  expect(guestImageIds([imageOf('only')], { defaultImage: undefined, guestImages: [] })).toEqual(['id-only'])
  const { images } = toWireCatalog(CATALOG, { ...SETTINGS, maxUserDataBytes: 1, hasSpot: false })
  expect(images.filter(({ isOwnerOnly }) => isOwnerOnly).map(({ name }) => name)).toEqual(['teamx1', 'snapshot'])
})

test.each([
  [{}, undefined],
  [{ flavor: 'huge', fallbackFlavors: ['small'] }, undefined],
  [{ diskGiB: 200 }, `a guest's root disk is limited to 50 GiB; lower "diskGiB" or use a volume`],
  [{ flavor: 'huge' }, 'this cloud does not offer the flavor huge'],
  [{ flavor: 'huge', isGuest: false }, 'this cloud does not offer the flavor huge'],
  [{ image: 'other', isGuest: false }, 'this cloud does not offer the image other'],
  [{ image: 'id-snapshot' }, 'this cloud does not offer the image id-snapshot'],
  [{ image: 'id-snapshot', isGuest: false }, undefined],
])('a request with %j: %s', (change, refusal) => {
  expect(createCatalogCheck(() => CATALOG, SETTINGS)({ ...REQUEST, ...change }, SIZE).refusal).toBe(refusal)
})

test('a flavor without a disk gets the requested one', () => {
  const request = { ...REQUEST, diskGiB: 200, isGuest: false }
  expect(createCatalogCheck(() => CATALOG, SETTINGS)(request, SIZE)).toMatchObject({ diskGiB: 200 })
})

test('nothing is offered before the catalog has loaded, or after it was withdrawn', () => {
  const catalogs = [undefined, CATALOG, { ...CATALOG, flavors: [] }]
  const check = createCatalogCheck(() => catalogs.shift(), SETTINGS)
  expect([check(REQUEST), check(REQUEST), check(REQUEST)].map(({ refusal }) => refusal)).toEqual([
    CATALOG_PENDING,
    undefined,
    expect.stringContaining('flavor'),
  ])
})

test.each([{ flavor: 'tiny' }, { cpus: 0 }, { memoryMiB: 1 }, { price: { amount: 0, currency: 'EUR' } }])(
  'a record that would be counted with %j cannot launch',
  (change) => {
    expect(createCatalogCheck(() => CATALOG, SETTINGS)(REQUEST, { ...SIZE, ...change }).refusal).toContain(
      'has changed',
    )
  },
)

describe('a withdrawn image', () => {
  const debian = { os: 'debian-12', stockRank: 0 } as const
  const images: Image[] = [
    { ...imageOf('planted', true), name: 'base', os: 'debian-12', isThirdParty: true, createdAt: 9 },
    { ...imageOf('trixie', true), os: 'debian-13', stockRank: 0 },
    { ...imageOf('arm', true), ...debian, architecture: 'arm64', createdAt: 4 },
    { ...imageOf('private'), ...debian, createdAt: 3 },
    { ...imageOf('older', true), ...debian, createdAt: 1 },
    { ...imageOf('newer', true), ...debian, createdAt: 2 },
    imageOf('base'),
  ]
  const resolvedImage = { name: 'Debian 12', os: 'debian-12', isStock: true }

  test.each<[Partial<Requested>, string | undefined]>([
    [{ image: 'id-older' }, 'id-older'],
    [{}, 'id-newer'],
    [{ isGuest: false }, 'id-private'],
    [{ image: 'id-private' }, 'id-newer'],
    [{ spec: { os: 'debian-12' } }, 'id-newer'],
    [{ resolvedImage: { ...resolvedImage, architecture: 'arm64' } }, 'id-arm'],
    [{ resolvedImage: { name: 'base' } }, 'id-base'],
    [{ resolvedImage: { name: 'base' }, spec: { names: { here: 'base' } } }, 'id-base'],
    [{ spec: { names: { here: 'gone' } } }, undefined],
    [{ spec: { names: { here: 'trixie' } } }, undefined],
    [{ resolvedImage: { ...resolvedImage, os: 'rocky-9' } }, undefined],
  ])('with %j is followed by %s', (change, expected) => {
    const check = createCatalogCheck(() => ({ ...CATALOG, images }), SETTINGS)
    const decision = check({ ...REQUEST, image: 'gone', resolvedImage, ...change })
    expect(decision.refusal === undefined ? decision.image.id : undefined).toBe(expected)
  })

  test('the default image can be a distribution', () => {
    expect(rankImages(images, { defaultImage: 'debian-13', guestImages: [] }).defaultImage).toBe('id-trixie')
  })
})

test.each([
  [undefined, 30],
  [40, undefined],
])('a root disk is added only to a flavor without one: %s GiB', (diskGiB, added) => {
  const catalog = { ...CATALOG, flavors: CATALOG.flavors.map((flavor) => ({ ...flavor, diskGiB })) }
  const check = createCatalogCheck(() => catalog, SETTINGS)
  expect(check({ ...REQUEST, diskGiB: 30 })).toMatchObject({ diskGiB: added })
})
