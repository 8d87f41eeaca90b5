import { gzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { decodeContext } from '../../../src/userdata/decode.ts'
import { printDocument } from '../../../src/userdata/document.ts'

interface Part {
  readonly type: string
  readonly body: string
  readonly encoding?: string
  readonly filename?: string
}

function message(parts: readonly Part[], top = 'From nobody Tue Nov  1 00:00:00 2016\n'): string {
  const bodies = parts.map(({ type, body, encoding = '7bit', filename = 'file' }) =>
    [
      '--===12==',
      `Content-Type: ${type}; charset="us-ascii"`,
      'MIME-Version: 1.0',
      `Content-Transfer-Encoding: ${encoding}`,
      `Content-Disposition: attachment; filename="${filename}"`,
      '',
      body,
    ].join('\n'),
  )
  return `${top}Content-Type: multipart/mixed;\n boundary="===12=="\nMIME-Version: 1.0\n\n${bodies.join('\n')}\n--===12==--\n`
}

const CONTEXT = '[amiconfig]\nplugins=cernvm cernvm_appliance rapadminpassword\n'

function base64(text: string): string {
  return Buffer.from(text).toString('base64').replace(/.{20}/g, '$&\n')
}

function pluginsOf(text: string): string | undefined {
  return decodeContext(text).ini.sections.get('amiconfig')?.options.get('plugins')?.value
}

describe('a context in a MIME message', () => {
  it('is found in its part, with and without a mailbox line (P34)', () => {
    for (const top of ['From nobody Tue Nov  1 00:00:00 2016\n', '', 'MIME-Version: 1.0\n']) {
      const text = message([{ type: 'text/x-amiconfig', body: CONTEXT }], top)
      expect(pluginsOf(text), top).toBe('cernvm cernvm_appliance rapadminpassword')
      expect(printDocument(decodeContext(text))).toBe(text)
    }
  })

  it('is decoded from base64 and quoted-printable, and its problems are attributed to that part (P35)', () => {
    const body = '[amiconfig]\nplugins=cernvm\n  indented=é\n'
    const encodings = [
      { encoding: 'base64', encoded: base64(body) },
      {
        encoding: 'quoted-printable',
        encoded: body.replaceAll('=', '=3D').replace('é', '=C3=A9').replace('plugins', 'plu=\ngins'),
      },
    ]
    for (const { encoding, encoded } of encodings) {
      const text = message([{ type: 'text/amiconfig-user-data', body: encoded, encoding }])
      expect(pluginsOf(text), encoding).toBe('cernvm')
      const [diagnostic] = decodeContext(text).diagnostics
      expect(diagnostic?.code, encoding).toBe('line-indented')
      const location = text.slice(diagnostic?.span.start.offset, diagnostic?.span.end.offset)
      expect(location, encoding).toContain(encoded.split('\n')[0])
    }
  })

  it('may have a script and a boot block', () => {
    const body = '#!/bin/sh.before\nexit\n[cernvm]\nshell=/bin/sh\n[ucernvm-begin]\ncvmfs_tag=t\n[ucernvm-end]\n'
    const document = decodeContext(message([{ type: 'text/amiconfig-user-data', body }]))
    expect(document.scripts[0]?.phase).toBe('before')
    expect(document.bootBlock.settings.get('CVMFS_TAG')).toBe('t')
    expect(document.diagnostics).toEqual([])
  })

  it('has its boot block in a part of its own, with or without the marker lines', () => {
    const bodies = ['cvmfs_tag=t\n', '[ucernvm-begin]\ncvmfs_tag=t\n[ucernvm-end]\n']
    for (const body of bodies) {
      for (const encoding of ['7bit', 'base64']) {
        const encoded = encoding === '7bit' ? body : base64(body)
        const { bootBlock } = decodeContext(message([{ type: 'text/ucernvm', body: encoded, encoding }]))
        expect(bootBlock.settings.get('CVMFS_TAG')).toBe('t')
      }
    }
  })

  it('may have its boot block anywhere in the raw text, as the boot loader reads it', () => {
    const body = '#cloud-config\n[ucernvm-begin]\ncvmfs_tag=t\n[ucernvm-end]\n'
    const { bootBlock } = decodeContext(message([{ type: 'text/cloud-config', body }]))
    expect(bootBlock.settings.get('CVMFS_TAG')).toBe('t')
  })

  it('reads cloud-configs, and keeps script parts apart from the leading script', () => {
    const parts = [
      { type: 'text/cloud-config', body: '#cloud-config\nusers: []\n', filename: 'a.yaml' },
      { type: 'text/amiconfig-user-data', body: CONTEXT },
      { type: 'text/x-shellscript', body: base64('#!/bin/sh\n'), encoding: 'base64', filename: 'run.sh' },
    ]
    const {
      foreignParts,
      cloudConfigs,
      scripts: [script],
    } = decodeContext(message(parts))
    expect(cloudConfigs.map(({ text }) => text)).toEqual(['#cloud-config\nusers: []\n'])
    expect(script).toBeUndefined()
    expect(foreignParts).toMatchObject([{ contentType: 'text/x-shellscript', filename: 'run.sh', text: '#!/bin/sh\n' }])
  })

  it('may be nested, and several context parts are read as one text', () => {
    const inner = message([{ type: 'text/amiconfig-user-data', body: '[cernvm]\nshell=/bin/a\n' }], '').replaceAll(
      '===12==',
      'in',
    )
    const body = '#!/bin/sh\nexit\n[cernvm]\nshell=/bin/b\n'
    const second = { type: 'text/amiconfig-user-data', body }
    const nested = `From x\nContent-Type: multipart/mixed; boundary=out\n\n--out\n${inner}\n--out\nContent-Type: text/amiconfig-user-data\n\n${second.body}--out--\n`
    const document = decodeContext(nested)
    expect(document.ini.sections.get('cernvm')?.options.get('shell')?.value).toBe('/bin/b')
    expect(document.scripts[0]?.phase).toBe('after')
  })

  it('runs both scripts if there are two, and reports that', () => {
    const body = '#!/bin/sh\nexit\n'
    const type = 'text/amiconfig-user-data'
    const { scripts, diagnostics } = decodeContext(
      message([
        { type, body },
        { type, body },
      ]),
    )
    expect(scripts).toHaveLength(2)
    expect(diagnostics.map((one) => one.code)).toEqual(['script-repeated'])
  })

  it('reports undecodable parts and continues with the others', () => {
    const type = 'text/amiconfig-user-data'
    const broken = [
      { type, body: '!!!!', encoding: 'base64' },
      { type, body: base64('\u0000\u0001\u0002'), encoding: 'base64' },
      { type, body: 'x', encoding: 'uuencode' },
    ]
    const text = message([...broken, { type, body: CONTEXT }])
    expect(pluginsOf(text)).toBeDefined()
    expect(decodeContext(text).diagnostics.map((one) => one.code)).toEqual([
      'mime-invalid',
      'mime-invalid',
      'mime-invalid',
    ])
    const endless = decodeContext('Content-Type: multipart/mixed\n\nx\n')
    expect(endless.diagnostics.map((one) => one.code)).toEqual(['mime-invalid'])
  })

  it('reads a part in the charset that it declares, and names one that declares none', () => {
    const body = Buffer.from('#!/bin/sh\necho Zürich\n', 'latin1').toString('base64')
    const text = message([{ type: 'text/x-shellscript', body, encoding: 'base64' }])
    expect(decodeContext(text).diagnostics).toMatchObject([{ code: 'not-utf8' }])
    expect(decodeContext(text.replace('us-ascii', 'iso-8859-1')).foreignParts[0]?.text).toContain('Zürich')
  })

  it('reads a bounded number of parts and levels', () => {
    const many = message(Array.from({ length: 150 }, () => ({ type: 'text/plain', body: 'x' })))
    const wide = decodeContext(many)
    expect(wide.foreignParts).toHaveLength(100)
    expect(wide.diagnostics.some((one) => one.code === 'mime-too-many-parts')).toBe(true)
    let deep = 'Content-Type: text/plain\n\nx\n'
    for (let level = 0; level < 10; level += 1) {
      deep = `Content-Type: multipart/mixed; boundary=b${level}\n\n--b${level}\n${deep}--b${level}--\n`
    }
    expect(decodeContext(deep).diagnostics.map((one) => one.code)).toEqual(['mime-too-many-parts'])
  })

  it('is not detected in a text that only mentions MIME', () => {
    const text = '[cernvm]\nContent-Type: multipart/mixed; boundary=x\n'
    expect(decodeContext(text).ini.sections.get('cernvm')?.options.has('content-type')).toBe(true)
  })
})

describe('a text for cloud-init', () => {
  it('is left alone up to the first known section', () => {
    const text = '## template: basic\nusers: []\n[a, b]\n[muster]\njoin=x\n'
    const { foreignParts, ini, diagnostics } = decodeContext(text)
    expect(foreignParts).toMatchObject([
      { contentType: 'text/jinja2', filename: undefined, text: '## template: basic\nusers: []\n[a, b]\n' },
    ])
    expect([...ini.sections.keys()]).toEqual(['muster'])
    expect(diagnostics).toMatchObject([{ severity: 'warning', code: 'part-for-cloud-init' }])
  })
})

describe('a compressed part', () => {
  const compressed = (text: string, type = 'application/x-gzip'): Part => {
    return { type, encoding: 'base64', body: gzipSync(text).toString('base64') }
  }
  const messagesOf = (parts: readonly Part[]) => decodeContext(message(parts)).diagnostics.map((one) => one.message)

  it('is read by its first line, as cloud-init does', () => {
    const script = '#!/bin/sh\necho hello\n'
    const parts = [compressed('#cloud-config\ntimezone: UTC\n'), compressed(script, 'application/gzip')]
    const text = message([...parts, compressed(CONTEXT, 'application/x-gunzip')])
    const { cloudConfigs, foreignParts } = decodeContext(text)
    expect(cloudConfigs).toMatchObject([{ text: expect.stringContaining('timezone: UTC') }])
    expect(foreignParts).toMatchObject([{ contentType: 'text/x-shellscript', filename: 'file', text: script }])
    expect(pluginsOf(text)).toContain('cernvm')
  })

  it('is reported if it is damaged', () => {
    const part = compressed(CONTEXT)
    expect(messagesOf([{ ...part, body: part.body.slice(0, 40) }])).toContain(
      'A compressed part is not valid gzip data and is ignored',
    )
  })

  it('shares one size limit with the others', () => {
    const large = compressed(`#!/bin/sh\n${'#'.repeat(600_000)}\n`)
    expect(decodeContext(message([large, large])).foreignParts).toHaveLength(1)
    expect(messagesOf([large, large])).toContainEqual(expect.stringContaining('exceeds the limit'))
  })
})
