import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { isError } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { expect, test } from 'vitest'

/* Both releases stored such contexts, and read from each of them the script that is given here. */

const START = '#!/bin/sh\necho "a greeting from '
const latin1 = (text: string) => Buffer.from(text, 'latin1')
const asBase64 = (bytes: Buffer) => `${bytes.toString('base64')}\n`
const asMimePart = (bytes: Buffer) => `Content-Type: multipart/mixed; boundary=b

--b
Content-Type: text/amiconfig
Content-Transfer-Encoding: base64

${asBase64(bytes)}--b--
`
const WINDOWS = latin1(`${START}Z\xfcrich, 5 \x80"\n`)
const MIXED = Buffer.concat([Buffer.from(`${START}Genève 🎉 `), latin1('Z\xfcrich \xe0\x80\x80"\n')])

test.each([
  ['base64 of Windows-1252', asBase64(WINDOWS), 'Zürich, 5 €'],
  ['a context.sh with Windows-1252', `USER_DATA='${WINDOWS.toString('base64')}'\n`, 'Zürich, 5 €'],
  ['a MIME part in Windows-1252', asMimePart(WINDOWS), 'Zürich, 5 €'],
  ['a MIME part with Latin-1 beside UTF-8', asMimePart(MIXED), 'Genève 🎉 Zürich à€€'],
  ['a MIME part in UTF-16 without a mark', asMimePart(Buffer.from(`${START}Zürich"\n`, 'utf16le')), 'Zürich'],
  ['a MIME part with a NUL', asMimePart(Buffer.from(`${START}Zü\0rich"\n`)), 'Zürich'],
])('a stored context keeps its script if it is %s', (_, context, greeting) => {
  const { scripts, diagnostics } = decodeContext(context)
  expect(scripts.map(({ text }) => text)).toEqual([`${START}${greeting}"\n`])
  expect(diagnostics.filter(isError)).toEqual([])
  expect(diagnostics.map(({ code }) => code)).toContain('not-utf8')
})
