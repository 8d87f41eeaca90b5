import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { expect, test } from 'vitest'
import { withAuthorized, withOnly } from '../../src/gateway/ssh-keys.ts'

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

test("a lockout keeps only the named keys, and no line in which a thief's key could hide", () => {
  const [own, thief] = ['A', 'B'].map((letter) => `ssh-ed25519 ${letter.repeat(68)}`) as [string, string]
  const labeled = `${own} muster-client:${'c'.repeat(43)}`
  const lines = [
    own,
    labeled,
    thief,
    `${thief} muster-client:${'c'.repeat(43)}`,
    `${thief} ${own}`,
    `cert-authority ${own}`,
    `${own} ${thief}`,
  ]
  expect(withOnly([...lines, `${own}\r${thief}`], [keyFingerprint(own)])).toEqual([own, labeled])
})
