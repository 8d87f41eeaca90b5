import type { CloudOffer } from '@muster/cloud-agent/cloud/cloud.ts'
import { toWireOffer } from '@muster/cloud-agent/exchange/wire-offer.ts'
import { CloudOffer as WireOffer } from '@muster/protocol/wire/clouds.ts'
import fc from 'fast-check'
import { Value } from 'typebox/value'
import { expect, test } from 'vitest'

const IMAGE = { id: 'i-1', name: 'Debian', tags: [], minDiskGiB: undefined, minMemoryMiB: undefined }
const OFFER: CloudOffer = {
  flavors: [],
  images: [IMAGE],
  room: { instances: 10, cpus: undefined, memoryMiB: 4096 },
}
const facts = { defaultImage: undefined, maxUserDataBytes: 1000, hasSpot: false }

test('the owner names the usual image by id or name', () => {
  expect(toWireOffer(OFFER, { ...facts, defaultImage: 'Debian' }).defaultImage).toBe('i-1')
  expect(toWireOffer(OFFER, { ...facts, defaultImage: 'i-1' }).defaultImage).toBe('i-1')
  expect(toWireOffer(OFFER, { ...facts, defaultImage: 'other' })).not.toHaveProperty('defaultImage')
})

test('whatever a cloud says, the coordinator takes the offer', () => {
  const word = fc.string({ maxLength: 300 })
  const number = fc.option(fc.nat(), { nil: undefined })
  const tags = fc.array(word, { maxLength: 60 })
  const flavor = fc.record({
    id: word,
    name: word,
    cpus: fc.nat(),
    memoryMiB: fc.nat(),
    diskGiB: number,
    tags,
    price: fc.constant(undefined),
  })
  const image = fc.record({ id: word, name: word, tags, minDiskGiB: number, minMemoryMiB: number })
  const room = fc.record({ instances: number, cpus: number, memoryMiB: number })
  fc.assert(
    fc.property(fc.record({ flavors: fc.array(flavor), images: fc.array(image), room }), (offer) => {
      expect(Value.Check(WireOffer, toWireOffer(offer, facts))).toBe(true)
    }),
  )
})
