import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeText, decodeVerbatim, searchableText, TextError } from '../../src/encoding/text.ts'

const TEXT = 'name = lab\ncity = Zürich 計 🙂\n'
const utf16 = (text: string) => Buffer.from(text, 'utf16le')

test.each([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a byte order mark', Buffer.from(`\ufeff${TEXT}`)],
  ['UTF-16 from PowerShell', utf16(`\ufeff${TEXT.replaceAll('\n', '\r\n')}`)],
  ['big-endian UTF-16', utf16(`\ufeff${TEXT}`).swap16()],
  ['CR line ends', Buffer.from(TEXT.replaceAll('\n', '\r'))],
  ['zero padding', Buffer.from(TEXT.padEnd(512, '\0'))],
])('%s gives the clean text', (_, bytes) => {
  expect(decodeText(bytes, 'a.txt')).toBe(TEXT)
})

test.each([
  ['Windows-1252', Buffer.from('a\r\nsesame\xfc\r\n', 'latin1'), 2, /^a.txt is not UTF-8: line 2 .*Windows-1252/],
  ['Mac Roman', Buffer.from('a\rb\rsesame\x9f', 'latin1'), 3, /line 3 .*Mac Roman/],
  ['UTF-16 without a byte order mark', utf16('sesame\n'), 1, /UTF-16 without a byte order mark/],
  ['the same with an accent', utf16('üsesame\n').swap16(), 1, /UTF-16 without a byte order mark/],
  ['UTF-16 appended to UTF-8', Buffer.concat([Buffer.from('a\n'), utf16('sesame\n')]), 2, /line 2.*UTF-16/],
  ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), 1, /UTF-32/],
  ['truncated UTF-16', utf16('\ufeffa\nsesame').subarray(0, -1), 2, /is damaged: line 2/],
  ['nothing but zeros', Buffer.alloc(64), 1, /binary data/],
])('%s is refused with the cause and the line, and is not quoted', (_, bytes, line, message) => {
  const decode = () => decodeText(bytes, 'a.txt')
  expect(decode).toThrow(message)
  expect(decode).toThrow(
    expect.objectContaining({
      code: 'not-text',
      message: expect.not.stringContaining('sesame'),
      hint: expect.stringContaining('UTF-8'),
      details: { line },
    }),
  )
})

test('no byte is ever replaced', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ min: 1, max: 0xfc, maxLength: 6 }), (bytes) => {
      try {
        expect(new TextEncoder().encode(decodeVerbatim(bytes, 'a'))).toEqual(bytes)
      } catch (error) {
        if (!(error instanceof TextError)) throw error
      }
    }),
    { seed: 7, numRuns: 2000 },
  )
  expect(decodeText(Buffer.from('a\ufffdb'), 'a')).toBe('a\ufffdb')
})

test('a declared encoding is used, and line ends can be kept', () => {
  expect(decodeVerbatim(Buffer.from('Z\xfcrich\r\n', 'latin1'), 'a', 'iso-8859-1')).toBe('Zürich\r\n')
})

test('a search sees the text around bytes that are none', () => {
  expect(searchableText(Buffer.from('# \xfc\rtoken=1', 'latin1'))).toMatch(/\ntoken=1$/)
  expect(searchableText(utf16('\ufefftoken=1').swap16())).toBe('token=1')
})
