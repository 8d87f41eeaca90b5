import { expect, test } from 'vitest'
import { isInRange, overlayAddress, parseAddress, parseRange, slotOfAddress } from '../../src/network/addresses.ts'

const NETWORK = {
  range: '198.18.0.0/15',
  blocks: [
    { service: 'head', firstSlot: 0, size: 16, offset: 1 },
    { service: 'worker', cloud: 'north', firstSlot: 0, size: 256, offset: 17 },
    { service: 'worker', cloud: 'north', firstSlot: 256, size: 16, offset: 65_536 },
  ],
}

test.each(['', '1.2.3', '1.2.3.256', '01.2.3.4', '1.2.3.4.5', '1.2.3.-4', '::1'])('%j is not an address', (text) => {
  expect(parseAddress(text)).toBeUndefined()
})

test('a range ignores host bits, and has no more than 32 of them', () => {
  expect(parseRange('255.255.255.7/24')).toEqual({ first: 0xff_ff_ff_00, size: 256 })
  expect(parseRange('10.0.0.0/33')).toBeUndefined()
  expect(
    ['198.17.255.255', '198.18.0.0', '198.19.255.255', '198.20.0.0'].map((one) => isInRange(one, NETWORK.range)),
  ).toEqual([false, true, true, false])
})

test('an address is only in ranges of its own IP version', () => {
  expect(isInRange('fe80::1%eth0', 'fe80::/10')).toBe(true)
  for (const [address, range] of [
    ['fec0::1', 'fe80::/10'],
    ['::ffff:10.0.0.1', '10.0.0.0/8'],
    ['10.0.0.1', '::/0'],
    ['012.0.0.1', '10.0.0.0/8'],
    ['::1', '::/129'],
  ] as const)
    expect(isInRange(address, range), address).toBe(false)
})

test('a singleton has the same address in every cloud', () => {
  for (const cloud of ['north', 'south'])
    expect(overlayAddress(NETWORK, { service: 'head', cloud, slot: 0 })).toBe('198.18.0.1')
})

test.each([
  [0, '198.18.0.17'],
  [255, '198.18.1.16'],
  [256, '198.19.0.0'],
])('slot %d has the address %s, and back', (slot, address) => {
  const worker = { service: 'worker', cloud: 'north', slot }
  expect(overlayAddress(NETWORK, worker)).toBe(address)
  expect(slotOfAddress(NETWORK, address)).toEqual(worker)
})

test('slots and addresses outside every block have no counterpart', () => {
  expect(overlayAddress(NETWORK, { service: 'worker', cloud: 'south', slot: 0 })).toBeUndefined()
  expect(overlayAddress(NETWORK, { service: 'worker', cloud: 'north', slot: 272 })).toBeUndefined()
  for (const address of ['198.18.0.0', '198.18.1.17', '10.0.0.1'])
    expect(slotOfAddress(NETWORK, address)).toBeUndefined()
})
