import { expect, test } from 'vitest'
import { signerOf } from '../../src/orders/party.ts'
import { findSuccessor, withSuccession } from '../../src/orders/succession.ts'

const keyOf = (number: number) => signerOf(new Uint8Array(32).fill(number))
const [first, second, third, thief] = [keyOf(1), keyOf(2), keyOf(3), keyOf(9)]
const list = withSuccession(withSuccession('', first, second.publicKey), second, third.publicKey)

test('every former key leads to the newest, also from the middle of a login banner', () => {
  const banner = `Warning: added a host\r\n${list.replaceAll('\n', '\r\n')}Permission denied (publickey).\r\n`
  for (const { publicKey } of [first, second]) expect(findSuccessor(banner, publicKey)).toBe(third.publicKey)
  expect(findSuccessor(list, third.publicKey)).toBeUndefined()
})

test('only the key itself can name its successor', () => {
  expect(findSuccessor(withSuccession('', thief, thief.publicKey), first.publicKey)).toBeUndefined()
  const genuine = Buffer.from(withSuccession('', first, second.publicKey).trim(), 'base64url').toString('latin1')
  const altered = Buffer.from(genuine.replace(second.publicKey, thief.publicKey), 'latin1').toString('base64url')
  expect(findSuccessor(altered, first.publicKey)).toBeUndefined()
})

test('a replacement that was interrupted and repeated leads to the key of the last attempt', () => {
  const repeated = withSuccession(withSuccession('', first, second.publicKey), first, third.publicKey)
  expect(findSuccessor(repeated, first.publicKey)).toBe(third.publicKey)
})

test('a list with a loop ends', () => {
  expect(findSuccessor(withSuccession(list, third, second.publicKey), first.publicKey)).toBe(third.publicKey)
})
