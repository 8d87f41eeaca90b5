import { signerOf } from '@muster/protocol/orders/party.ts'
import { sshKeysOf, withOwnSshKeys } from '@muster/protocol/orders/ssh-keys.ts'
import type { Client, Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { expect, test } from 'vitest'
import { entriesOf, findKeyringBeforeReset, findLinkedBy, restoreEntry } from '../../src/devices/keyring-history.ts'
import { sshKeysOfAll } from '../../src/devices/suspects.ts'

const clientOf = (name: string): Client => ({ name, signing: name, sealing: name, addedAt: '2027-01-01T00:00:00Z' })
const keyringOf = (...clients: Client[]): Keyring => ({ accountId: 'acc', version: 1, clients })
/** Each version is `SIGNER: CLIENT CLIENT …`. */
const historyOf = (...versions: string[]) =>
  versions.map((version) => {
    const [by = '', ...names] = version.split(/:? /)
    return { by, value: keyringOf(...names.map(clientOf)) }
  })

function linkedByStolen(...versions: string[]): readonly string[] {
  const history = historyOf(...versions)
  return [...findLinkedBy(history, history.at(-1)?.value ?? keyringOf(), new Set(['stolen']), 'me')]
}

test('a device counts as linked by the stolen one also through a file that is gone', () => {
  const start = ['desk: desk', 'desk: desk stolen', 'stolen: desk stolen file']
  expect(linkedByStolen(...start, 'file: desk stolen file second', 'second: desk stolen second me')).toEqual(['second'])
})

test('what this device has linked is trusted, although the stolen one has linked this device', () => {
  expect(linkedByStolen('stolen: stolen', 'stolen: stolen me', 'me: stolen me phone')).toEqual([])
})

test('a device that the history does not explain is listed', () => {
  expect(linkedByStolen('me: me stolen old')).toEqual(['old'])
  expect(linkedByStolen('me: me', 'me: me stolen', 'stranger: me stolen planted')).toEqual(['planted'])
})

test('a device that the stolen one has linked again is listed, although this one has linked it before', () => {
  const versions = ['me: me', 'me: me stolen old', 'me: me stolen', 'stolen: me stolen old']
  expect(linkedByStolen(...versions)).toEqual(['old'])
})

test("a thief's sealing key in another device's entry is undone", () => {
  const altered = { ...clientOf('desk'), sealing: 'thief' }
  const history = [...historyOf('desk: desk', 'desk: desk stolen'), { by: 'stolen', value: keyringOf(altered) }]
  expect(restoreEntry(history, altered).sealing).toBe('desk')
  expect(restoreEntry(history, clientOf('stolen')).sealing).toBe('stolen')
})

test('a device can neither drop its own ssh keys from the list, nor list any for another', () => {
  const [signer, other] = [signerOf(new Uint8Array(32)), signerOf(new Uint8Array(32).fill(1))]
  const [bare, fingerprint] = [clientOf(signer.publicKey), `SHA256:${'A'.repeat(43)}`]
  const value = withOwnSshKeys(keyringOf(bare), signer, [fingerprint])
  expect(sshKeysOfAll(entriesOf([{ by: signer.publicKey, value }], bare))).toEqual([fingerprint])
  expect(sshKeysOf({ ...clientOf(other.publicKey), sshKeys: value.clients[0]?.sshKeys ?? '' })).toEqual([])
})

test('a reset is a version whose signer the one before does not list', () => {
  const history = historyOf('lost: lost', 'lost: lost phone', 'me: me', 'me: me key')
  expect(findKeyringBeforeReset(history, 'me')).toBe(history[1]?.value)
  for (const other of ['lost', 'phone']) expect(findKeyringBeforeReset(history, other)).toBeUndefined()
})

test('of two resets by one device, the later one counts', () => {
  const history = historyOf('lost: lost', 'me: me', 'thief: thief', 'me: me')
  expect(findKeyringBeforeReset(history, 'me')).toBe(history[2]?.value)
})

test("a device's entries include none of another device, whose ssh keys would be revoked with it", () => {
  const value = keyringOf({ ...clientOf('desk'), sshKeys: 'of the desk' }, clientOf('stolen'))
  expect(entriesOf([{ by: 'desk', value }], clientOf('stolen'))).toEqual([clientOf('stolen')])
})
