import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { checkPrivateValues, parameterizePrivateValues } from '../../src/market/parameterize-private-values.ts'
import { renderContext } from '../../src/parameters/render-context.ts'
import { planContext } from '../../src/plan/plan-context.ts'
import { PLUGINS } from '../../src/plugins/registry.ts'
import { decodeContext } from '../../src/userdata/decode.ts'
import { isError } from '../../src/userdata/diagnostics/diagnostic.ts'
import { FACTS } from '../example-facts.ts'

const ATLAS = `#!/bin/bash
export DB_PASSWORD=hunter2
mysql --password='hunter2' -h 192.168.7.9 -e "grant all to x@10.0.0.7"
echo "eve:let me in" > /dev/null
echo "eve:sesame" | chpasswd
curl https://bot:topsecret@example.org/ | tee /tmp/x
cat > /etc/pool.conf <<EOT
server 192.168.7.9
EOT
cat > /etc/literal.conf <<'EOT'
server 192.168.8.8
EOT
exit 0

[amiconfig]
plugins=cernvm condor

[cernvm]
# The proxy of our institute
proxy=http://10.1.2.3:3128;DIRECT
users=alice:atlas:physics,bob:atlas:,carol:atlas:$6$salt$hash
environment=API_TOKEN=abc,SITE=CERN

[condor]
condor_secret=poolword
`

test('passwords, keys and private addresses become parameters wherever they appear', () => {
  const { text, parameters, left } = parameterizePrivateValues(ATLAS)
  for (const value of [
    'hunter2',
    'sesame',
    'topsecret',
    '192.168.7.9',
    '10.0.0.7',
    '10.1.2.3',
    'physics',
    '$6$',
    'abc',
    'poolword',
  ]) {
    expect(text, value).not.toContain(value)
  }
  expect(parameters).toEqual([
    'db-password',
    'address',
    'address-2',
    'eve-password',
    'password',
    'proxy-address',
    'alice-password',
    'carol-password',
    'api-token',
    'condor-secret',
  ])
  // No shell expands variables there.
  expect(left.map(({ line, kind }) => [line, kind])).toEqual([[11, 'address']])
  expect(text).toContain(
    'users=alice:atlas:{{parameter.alice-password}},bob:atlas:,carol:atlas:{{parameter.carol-password}}',
  )
})

test('filling in the old values restores the original text', () => {
  const { text, parameters } = parameterizePrivateValues(ATLAS)
  const values = [
    'hunter2',
    '192.168.7.9',
    '10.0.0.7',
    'sesame',
    'topsecret',
    '10.1.2.3',
    'physics',
    '$6$salt$hash',
    'abc',
    'poolword',
  ]
  const given = new Map(parameters.map((name, index) => [name, values[index] ?? '']))
  const rendered = renderContext(text, { given, kept: new Map() })
  expect(rendered.diagnostics.filter(isError)).toEqual([])
  const options = (one: string) => one.slice(one.indexOf('[amiconfig]')).trim()
  expect(options(rendered.text ?? '')).toBe(options(ATLAS))
  expect(rendered.text).toContain("DB_PASSWORD='hunter2'")
  expect(planContext(decodeContext(text), FACTS).diagnostics.filter(isError)).toEqual([])
})

test('every plugin secret can become a parameter, and the context still works with an example value', () => {
  for (const { section, name, schema } of PLUGINS.values()) {
    if (section === 'muster') continue
    for (const { key, isSecret, example } of schema.keys) {
      if (isSecret !== true || example === undefined) continue
      const value = example.includes('{{') ? 'x'.repeat(40) : example
      const text = `[amiconfig]\nplugins=${name}\n\n[${section}]\n${key}=${value}\n`
      const opened = parameterizePrivateValues(text)
      expect(opened.parameters, `${section}.${key}`).not.toEqual([])
      expect(opened.left, `${section}.${key}`).toEqual([])
      const errors = (one: string) => planContext(decodeContext(one), FACTS).diagnostics.filter(isError)
      expect(errors(opened.text).length, `${opened.text}\n${JSON.stringify(errors(opened.text))}`).toBeLessThanOrEqual(
        errors(text).length,
      )
    }
  }
})

test('a text that cannot take a section keeps its values, for manual removal', () => {
  const text = [
    'Content-Type: multipart/mixed; boundary="b"',
    '',
    '--b',
    'Content-Type: text/plain',
    '',
    '[condor]',
    'condor_secret=poolword',
    '--b--',
    '',
  ].join('\n')
  expect(parameterizePrivateValues(text)).toMatchObject({ text, parameters: [], left: [{ line: 7, fill: undefined }] })
})

test('a cluster token cannot become a parameter and must be removed', () => {
  const text = '[muster]\njoin-token=eyJhbGciOi.abcdefghijkl\n'
  expect(checkPrivateValues(text)).toMatchObject([{ kind: 'secret', line: 2, fill: undefined }])
  expect(parameterizePrivateValues(text)).toMatchObject({ text, parameters: [] })
})

test('variables, parameters, paths and well-known networks are not treated as private', () => {
  const text = `#!/bin/sh
TOKEN=$(cat /run/token)
PASSWORD="$PARAMETER_PASSWORD"
SECRET=/etc/secret
iptables -A INPUT -s 10.0.0.0/8 -j ACCEPT # 8.8.8.8 1.10.2.3.4
exit 0

[parameters]
password = secret

[cernvm]
users=eve:eve:{{parameter.password}}
`
  expect(checkPrivateValues(text)).toEqual([])
})

test('the built-in contexts contain nothing private', () => {
  const library = new URL('../../library/', import.meta.url)
  for (const name of readdirSync(library)) {
    expect(checkPrivateValues(readFileSync(new URL(name, library), 'utf8')), name).toEqual([])
  }
})

test('a long text of near-secrets is scanned quickly', () => {
  for (const piece of ['password', 'eyJ', 'eyJ-', '10.1.', '://a:', '--secret ', "token='", 'fd00:', 'echo a:']) {
    const startedAt = process.cpuUsage().user
    checkPrivateValues(`#!/bin/sh\n${piece.repeat(200_000 / piece.length)}\nexit 0\n`)
    expect((process.cpuUsage().user - startedAt) / 1000, piece).toBeLessThan(2000)
  }
})
