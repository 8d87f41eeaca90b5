import { expect, test } from 'vitest'
import { withAuthorized } from '../../src/gateway/ssh-keys.ts'

const LAPTOP = { client: 'laptop', key: 'ssh-ed25519 AAAA1' }
const DESKTOP = { client: 'desktop', key: 'ssh-ed25519 AAAA2' }
const BY_HAND = 'ssh-ed25519 AAAA3 admin@site'
const clients = ['laptop', 'desktop']

test('a key is listed once, however often it is added', () => {
  const once = withAuthorized([LAPTOP.key, BY_HAND], { clients, added: [LAPTOP] })
  expect(once).toEqual([BY_HAND, 'ssh-ed25519 AAAA1 muster-client:laptop'])
  expect(withAuthorized(once, { clients, added: [LAPTOP] })).toEqual(once)
})

test("a removed client loses its key, including cloud-init's copy from a rebuild", () => {
  const lines = [...withAuthorized([BY_HAND], { clients, added: [LAPTOP, DESKTOP] }), LAPTOP.key]
  expect(withAuthorized(lines, { clients: ['desktop'], added: [] })).toEqual([
    BY_HAND,
    'ssh-ed25519 AAAA2 muster-client:desktop',
  ])
})
