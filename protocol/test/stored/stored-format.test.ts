import { Type } from 'typebox'
import { describe, expect, test } from 'vitest'
import type { StoredDataError } from '../../src/stored/stored-error.ts'
import { cacheFormat, decodeStored, type StoredFormat, storedFormat } from '../../src/stored/stored-format.ts'

const recovery = 'Restore it.'
const Keys = Type.Object({ version: Type.Literal(1), key: Type.String({ pattern: '^k' }) })
const KEYS = storedFormat('test/keys', Keys, { recovery })

function failureOf(format: StoredFormat, content: string | Uint8Array): StoredDataError {
  try {
    decodeStored(format, content, '/state/file')
  } catch (error) {
    return error as StoredDataError
  }
  throw new Error('the data was accepted')
}

describe('stored data', () => {
  test('is absent only if nothing is stored', () => {
    expect(decodeStored(KEYS, undefined, 'file')).toBeUndefined()
    expect(decodeStored(KEYS, '{"version":1,"key":"k"}', 'file')).toEqual({ version: 1, key: 'k' })
  })

  test.each([
    ['', 'it is empty'],
    ['{"version":1,"ke', 'it is not valid JSON'],
    [new Uint8Array([0x22, 0xff, 0x22]), 'it is not valid JSON'],
    ['null', 'its content must be object'],
    ['{"version":1}', 'its content must have required properties key'],
    ['{"version":0,"key":"k"}', '/version'],
  ])('is damaged if it is %j', (content, problem) => {
    expect(failureOf(KEYS, content)).toMatchObject({
      code: 'state-damaged',
      message: expect.stringContaining(`/state/file is damaged: ${problem}`),
      hint: recovery,
    })
  })

  test('is never quoted in an error', () => {
    expect(failureOf(KEYS, '{"version":1,"key":"s3cret"}').message).not.toContain('s3cret')
  })

  test.each([
    [Keys, { version: 2, key: 'k' }],
    [Type.Object({ format: Type.Literal('muster-backup/1') }), { format: 'muster-backup/10' }],
    [Type.Object({ key: Type.String() }), { version: 2, key: 'k' }],
    [Type.Array(Type.String()), { version: 2, items: [] }],
  ])('asks for an upgrade if a later version wrote it (%#)', (schema, value) => {
    const error = failureOf(storedFormat('test/newer', schema, { recovery: 'Delete it.' }), JSON.stringify(value))
    expect(error).toMatchObject({ code: 'state-newer', hint: expect.stringMatching(/^Upgrade Muster/) })
  })

  test('may have a version field of its own, and is not newer for being of another kind', () => {
    const counted = storedFormat('test/counted', Type.Object({ version: Type.Integer() }), { recovery })
    expect(decodeStored(counted, '{"version":7}', 'file')).toEqual({ version: 7 })
    const backup = storedFormat('test/backup', Type.Object({ format: Type.Literal('backup/1') }), { recovery })
    expect(failureOf(backup, '{"format":"access/2"}').code).toBe('state-damaged')
  })

  test('is not damaged for being longer than a message may be', () => {
    const names = storedFormat('test/names', Type.Array(Type.String({ maxLength: 1 }), { maxItems: 1 }), { recovery })
    expect(decodeStored(names, '["ada","bob"]', 'file')).toEqual(['ada', 'bob'])
    expect(failureOf(names, '["ada",7]').message).toBe('/state/file is damaged: /1 must be string')
  })

  test('is converted before it is checked', () => {
    const converted = storedFormat('test/converted', Keys, {
      recovery,
      convert: (old) => ({ key: 'k', ...(old as object) }),
    })
    expect(decodeStored(converted, '{"version":1}', 'file')).toEqual({ version: 1, key: 'k' })
  })

  test.each(['', '{', '{"version":2}'])('resets if it is a cache that holds %j', (content) => {
    expect(decodeStored(cacheFormat('test/cache', Keys), content, 'file')).toBeUndefined()
  })
})
