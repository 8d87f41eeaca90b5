import { describe, expect, test } from 'vitest'
import { armor, parsePublicKeys } from '../../../src/apply/packages/openpgp.ts'
import { keyUrlOf, type ManagedKey, selectKeys } from '../../../src/apply/packages/signing-key.ts'
import { FIRST, SECOND } from './test-keys.ts'

const BOTH = Buffer.from(FIRST.armored + SECOND.armored)
const BINARY = Buffer.concat(parsePublicKeys(BOTH).map(({ packets }) => packets))
const select = (key: ManagedKey, file: Uint8Array) => selectKeys(key, file).map(({ fingerprint }) => fingerprint)
const pinning = (...fingerprints: string[]): ManagedKey => ({ form: 'url', url: 'https://example.org/', fingerprints })

describe('a key file', () => {
  test.each([
    ['armored', BOTH],
    ['binary', BINARY],
    [
      'with headers and CRLF',
      Buffer.from(`${BOTH}`.replaceAll('-----\n\n', '-----\nComment: x\n\n').replaceAll('\n', '\r\n')),
    ],
  ])('has the fingerprints that GnuPG shows: %s', (_, file) => {
    expect(select(pinning(), file)).toEqual([FIRST.fingerprint, SECOND.fingerprint])
  })

  test('is armored exactly as GnuPG does it', () => {
    expect(armor(parsePublicKeys(BINARY))).toBe(`${BOTH}`)
  })

  test('yields only the pinned keys', () => {
    expect(select(pinning(SECOND.fingerprint), BOTH)).toEqual([SECOND.fingerprint])
    expect(select(pinning(SECOND.fingerprint), Buffer.from(FIRST.armored))).toEqual([])
    expect(select(pinning(SECOND.fingerprint.slice(-16)), BOTH)).toEqual([])
  })

  test('from a key server yields only the requested key', () => {
    const withId = (keyId: string) => select({ form: 'keyserver', keyserver: 'example.org', keyId }, BOTH)
    expect(withId(`0x${FIRST.fingerprint.slice(-16).toLowerCase()}`)).toEqual([FIRST.fingerprint])
    expect(withId('')).toEqual([])
  })

  test.each([
    ['a web page', Buffer.from('<html>Please log in</html>')],
    ['truncated', BINARY.subarray(0, -1)],
    ['followed by a compressed packet', Buffer.concat([BINARY, Buffer.from([0xc8, 1, 0])])],
    ['a header without its length', Buffer.from([0xc6, 255, 0])],
  ])('has no keys if it is %s', (_, file) => {
    expect(parsePublicKeys(file)).toEqual([])
  })
})

test.each([
  ['keyserver.ubuntu.com', 'https://keyserver.ubuntu.com'],
  ['hkp://example.org', 'http://example.org:11371'],
  ['hkp://example.org:80', 'http://example.org'],
  ['hkps://example.org/', 'https://example.org'],
])('the key server %s is reached at %s', (keyserver, origin) => {
  expect(keyUrlOf({ form: 'keyserver', keyserver, keyId: 'abcd 1234' })?.href).toBe(
    `${origin}/pks/lookup?op=get&options=mr&search=0xABCD1234`,
  )
})

test('a key server with a path is the address of the key itself', () => {
  const keyserver = 'https://packages.example.org/linux/gpg'
  expect(keyUrlOf({ form: 'keyserver', keyserver, keyId: 'abcd1234' })?.href).toBe(keyserver)
})
