import { gzipSync } from 'node:zlib'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import { describe, expect, it } from 'vitest'
import { MAX_CONTEXT_BYTES } from '../../../src/userdata/document.ts'
import { readTransport } from '../../../src/userdata/encoding/transport.ts'

const TEXT = '[cernvm]\nusers=é:é:x\n'

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text)
}

async function faultOf(bytes: Uint8Array): Promise<ContextError> {
  const outcome = await readTransport(bytes).catch((fault: unknown) => fault)
  if (outcome instanceof ContextError) return outcome
  throw new Error(`A ContextError was expected, and this came: ${JSON.stringify(outcome)}`)
}

describe('the transport of a context', () => {
  it('passes UTF-8 text through', async () => {
    expect(await readTransport(bytesOf(TEXT))).toEqual({ text: TEXT, diagnostics: [] })
    expect(await readTransport(new Uint8Array())).toEqual({ text: '', diagnostics: [] })
  })

  it('detects gzip by its magic number and decompresses it (D1)', async () => {
    expect(await readTransport(gzipSync(TEXT))).toEqual({ text: TEXT, diagnostics: [] })
  })

  it('does not decompress bytes that only start like gzip, and they are not text (D2)', async () => {
    for (const bytes of [
      Uint8Array.of(0x1f, 0x8b),
      Uint8Array.of(0x1f, 0x8b, 0x41, 0x0a),
      gzipSync(TEXT).subarray(0, 20),
    ]) {
      const fault = await faultOf(bytes)
      expect(fault.code).toBe('not-text')
      expect(fault.message).toContain('gzip')
      expect(fault.hint).toBeDefined()
    }
  })

  it('rejects a text above the limit, compressed or not, and accepts one at the limit', async () => {
    const limit = bytesOf('a'.repeat(MAX_CONTEXT_BYTES))
    expect((await readTransport(limit)).text).toHaveLength(MAX_CONTEXT_BYTES)
    expect((await readTransport(gzipSync(limit))).text).toHaveLength(MAX_CONTEXT_BYTES)
    const above = bytesOf('a'.repeat(MAX_CONTEXT_BYTES + 1))
    expect((await faultOf(above)).code).toBe('too-large')
    expect((await faultOf(gzipSync(above))).code).toBe('too-large')
  })

  it('stops a gzip bomb at the limit, without decompressing the rest', async () => {
    const bomb = gzipSync(new Uint8Array(256 * 1024 * 1024))
    expect(bomb.length).toBeLessThan(MAX_CONTEXT_BYTES)
    const before = process.memoryUsage().arrayBuffers
    const fault = await faultOf(bomb)
    expect(fault.code).toBe('too-large')
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(64 * 1024 * 1024)
  })

  it('refuses invalid UTF-8, and names the line', async () => {
    const rows: readonly (readonly [name: string, bytes: readonly number[]])[] = [
      ['Latin-1', [0x62, 0xe9, 0x0a]],
      ['Latin-1 beside UTF-8', [0xc3, 0xa9, 0xe9]],
      ['a cut sequence', [0x62, 0xe2, 0x82]],
      ['a surrogate', [0x62, 0xed, 0xa0, 0x80]],
      ['an overlong form', [0x62, 0xc0, 0xaf]],
      ['beyond Unicode', [0x62, 0xf4, 0x91, 0x80, 0x80]],
    ]
    for (const [name, bytes] of rows) {
      const { code, message } = await faultOf(Uint8Array.of(0x61, 0x0a, ...bytes))
      expect([code, message], name).toEqual(['not-text', expect.stringContaining('not UTF-8: line 2')])
    }
  })

  it('skips zero padding', async () => {
    expect(await readTransport(bytesOf(`${TEXT}${'\0'.repeat(5000)}`))).toEqual({ text: TEXT, diagnostics: [] })
  })

  it('converts CR line ends, but keeps CRLF, and a CR within a line', async () => {
    expect((await readTransport(bytesOf(TEXT.replaceAll('\n', '\r')))).text).toBe(TEXT)
    for (const text of [TEXT.replaceAll('\n', '\r\n'), "#!/bin/sh\nsed -i 's/\r//' a\n"])
      expect((await readTransport(bytesOf(text))).text).toBe(text)
  })

  it('rejects binary files and reports their type and the location', async () => {
    const fault = await faultOf(Uint8Array.of(0x61, 0x0a, 0x00, 0x62))
    expect(fault.code).toBe('not-text')
    expect(fault.details).toEqual({ line: 2 })
    const zip = await faultOf(Uint8Array.of(0x50, 0x4b, 0x03, 0x04, 0, 0, 0, 1, 2, 3))
    expect(zip.message).toContain('zip archive')
  })

  it('reads what a byte order mark declares, and does not guess UTF-16 without one', async () => {
    const little = Buffer.from(`\ufeff${TEXT}`, 'utf16le')
    for (const bytes of [little, Buffer.from(little).swap16(), bytesOf(`\ufeff${TEXT}`)])
      expect(await readTransport(bytes)).toEqual({ text: TEXT, diagnostics: [] })
    expect((await faultOf(little.subarray(2))).message).toContain('UTF-16 without a byte order mark')
  })

  it('unwraps nested layers of base64 and gzip, with a note', async () => {
    const once = Buffer.from(TEXT).toString('base64')
    const rows = [once, `${once.replaceAll('=', '')}\n`, once.replace(/.{10}/g, '$&\r\n'), gzipSync(gzipSync(TEXT))]
    const packed = [gzipSync(once), gzipSync(TEXT).toString('base64'), Buffer.from(once).toString('base64url')]
    for (const one of [...rows, ...packed]) {
      const { text, diagnostics } = await readTransport(typeof one === 'string' ? bytesOf(one) : one)
      expect(text).toBe(TEXT)
      expect(diagnostics).toMatchObject([{ severity: 'info', code: 'encoded-again' }])
    }
    for (const token of ['organisations', 'aaaaaaaaaaaaaaaa', 'hello this is plain text']) {
      expect((await readTransport(bytesOf(token))).text).toBe(token)
    }
  })
})
