import { readdirSync, readFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { planContext } from '../../src/plan/plan-context.ts'
import { decodeContext } from '../../src/userdata/decode.ts'
import { isError } from '../../src/userdata/diagnostics/diagnostic.ts'
import { readTransport } from '../../src/userdata/encoding/transport.ts'
import { FACTS } from '../example-facts.ts'

const SCRIPT = '#!/bin/sh\necho made > /etc/made\nexit 0\n'
const INI = '[amiconfig]\nplugins=cernvm\n[cernvm]\nusers=mia:lab:$6$s$h\nkeyboard=de\n'
const CONTEXT = `${SCRIPT}${INI}`
const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG0Bd3Bn4oL6J4bXk0TgkqUuGSqGRZUjJ9CLyzDGnYXf mia@example.org'

interface Row {
  readonly name: string
  readonly input: string | Uint8Array
  /** Names of the users that are created. */
  readonly users: readonly string[]
  /** The interpreter of each script. @default none */
  readonly scripts?: readonly string[]
  /** Line and code of each problem. */
  readonly reported: readonly string[]
}

function part(type: string, body: string, encoding = '7bit'): string {
  const text = encoding === 'base64' ? Buffer.from(body).toString('base64') : body
  return `--cut\nContent-Type: ${type}\nContent-Transfer-Encoding: ${encoding}\n\n${text}\n`
}

function message(...parts: readonly string[]): string {
  return `MIME-Version: 1.0\nContent-Type: multipart/mixed; boundary="cut"\n\n${parts.join('')}--cut--\n`
}

const indented = (text: string, blanks: string) => text.replace(/^(?=.)/gm, blanks)

async function planned(input: string | Uint8Array) {
  const bytes = typeof input === 'string' ? new TextEncoder().encode(input) : input
  const { text, diagnostics } = await readTransport(bytes)
  const result = planContext(decodeContext(text, diagnostics), FACTS)
  const resources = result.plan?.resources ?? []
  return {
    ...result,
    text,
    users: resources.flatMap((one) => (one.kind === 'user' ? [one.name] : [])),
    scripts: resources.flatMap((one) => {
      return one.kind === 'script' ? [[one.phase, ...(one.interpreter.flags ?? [])].join(' ')] : []
    }),
    reported: result.diagnostics.map(({ span, code }) => `${span.start.line}:${code}`),
  }
}

const PARTS: readonly Row[] = [
  {
    name: 'a part of the type of the manual',
    input: message(part('text/cloud-config', '#cloud-config\npackages: [vim]'), part('text/amiconfig', CONTEXT)),
    users: ['mia'],
    scripts: ['after'],
    reported: [],
  },
  {
    name: 'a part of plain text, with a script',
    input: message(part('text/plain; charset=utf-8', CONTEXT)),
    users: ['mia'],
    scripts: ['after'],
    reported: [],
  },
  { name: 'a part of an unknown type', input: message(part('text/x-site', INI)), users: ['mia'], reported: [] },
  {
    name: 'an encoded part with a bad entry, whose line is told in words',
    input: message(part('text/x-amiconfig', INI.replace('users=', 'users=x:y,'), 'base64')),
    users: ['mia'],
    reported: ['8:invalid-value'],
  },
  {
    name: 'a part for nobody',
    input: message(part('text/html', '<p>hello</p>'), part('text/amiconfig', INI)),
    users: ['mia'],
    reported: ['8:part-not-used'],
  },
  {
    name: 'a message whose header names no boundary',
    input: message(part('text/amiconfig', INI)).replace('; boundary="cut"', ''),
    users: ['mia'],
    reported: [],
  },
]

const VALUES: readonly Row[] = [
  { name: 'tabs around everything', input: INI.replace(/=/g, '\t=\t'), users: ['mia'], reported: [] },
  {
    name: 'blanks of a web page',
    input: INI.replace('users=', 'users=\u00a0').replace('keyboard=', '\u200bkeyboard\u3000=\u00a0'),
    users: ['mia'],
    reported: ['4:odd-blank', '5:odd-blank'],
  },
  { name: 'a filled medium', input: `${INI}${'\0'.repeat(600)}`, users: ['mia'], reported: [] },
  { name: 'UTF-16', input: Buffer.from(`\ufeff${INI}`, 'utf16le'), users: ['mia'], reported: [] },
  { name: 'CR everywhere', input: INI.replaceAll('\n', '\r'), users: ['mia'], reported: [] },
  { name: 'CR LF everywhere', input: INI.replaceAll('\n', '\r\n'), users: ['mia'], reported: [] },
  {
    name: 'one user without a password field',
    input: INI.replace('users=', 'users=tom:lab,'),
    users: ['mia'],
    reported: ['4:invalid-value'],
  },
  {
    name: 'a user that is listed twice',
    input: INI.replace('users=', 'users=mia:lab:$6$a$b,'),
    users: ['mia'],
    reported: ['4:invalid-value'],
  },
  {
    name: 'users and services between blanks',
    input: `${INI.replace('users=', 'users=tom:lab:$6$a$b  ')}services=sshd docker\n`,
    users: ['tom', 'mia'],
    reported: ['4:list-blanks', '6:list-blanks'],
  },
  { name: 'quotes around values', input: INI.replace(/=(.*)$/gm, '="$1"'), users: ['mia'], reported: [] },
  {
    name: 'a control character, a bad switch, a bad number, a bad path and a bad size',
    input: `${INI}services=a,b\u0007,c\nauto_login=perhaps\neos-readcachesize=-1\nshell=bash\nswap_size=much\n`,
    users: ['mia'],
    reported: ['6:invalid-value', '7:invalid-value', '8:invalid-value', '9:invalid-value', '10:invalid-value'],
  },
  {
    name: 'a command of an account that nothing makes',
    input: `${INI}contextualization_command=tom:/bin/true\n`,
    users: ['mia'],
    reported: ['6:account-missing'],
  },
]

const SCRIPTS: readonly Row[] = [
  ...['#!/bin/bash -ex', '#!/bin/bash -e -x', '#! /usr/bin/env -S bash -e -x'].map((first) => ({
    name: `a shell with flags: ${first}`,
    input: CONTEXT.replace('#!/bin/sh', first),
    users: ['mia'],
    scripts: [first.includes('-ex') ? 'after -ex' : 'after -e -x'],
    reported: [],
  })),
  {
    name: 'variables for env',
    input: CONTEXT.replace('#!/bin/sh', '#!/usr/bin/env -S LANG=C bash -e'),
    users: ['mia'],
    scripts: ['after LANG=C /bin/bash -e'],
    reported: [],
  },
  {
    name: 'a section in a quoted text',
    input: `#!/bin/bash\nprintf '%s\\n' '\n[cernvm]\nusers=eve:eve:\n' > /etc/copy\nexit 0\n${INI}`,
    users: ['mia'],
    scripts: ['after'],
    reported: ['3:section-in-script'],
  },
  {
    name: 'two scripts',
    input: `#!/bin/sh.before\necho 1\nexit 0\n\n#!/bin/sh\necho 2\nexit 0\n${INI}`,
    users: ['mia'],
    scripts: ['before', 'after'],
    reported: ['5:script-repeated'],
  },
  {
    name: 'another language',
    input: `#!/usr/bin/python3\nprint(1)\nexit\n${INI}`,
    users: ['mia'],
    reported: ['1:script-not-run'],
  },
]

const WRAPPED: readonly Row[] = [
  ...['  ', '\t', '\u00a0\u00a0'].map((blanks) => ({
    name: `lines that all start with ${JSON.stringify(blanks)}`,
    input: indented(CONTEXT, blanks),
    users: ['mia'],
    scripts: ['after'],
    reported: ['1:text-indented'],
  })),
  {
    name: 'a script whose first line alone is not indented',
    input: indented(CONTEXT, '    ').trimStart(),
    users: ['mia'],
    scripts: ['after'],
    reported: ['2:text-indented'],
  },
  {
    name: 'options that are indented below their section',
    input: INI.replace(/^(?=\w)/gm, '  '),
    users: ['mia'],
    reported: ['1:section-indented'],
  },
  {
    name: 'base64 of base64',
    input: Buffer.from(Buffer.from(CONTEXT).toString('base64')).toString('base64'),
    users: ['mia'],
    scripts: ['after'],
    reported: ['1:encoded-again'],
  },
  {
    name: 'base64 of gzip',
    input: gzipSync(CONTEXT).toString('base64'),
    users: ['mia'],
    scripts: ['after'],
    reported: ['1:encoded-again'],
  },
  {
    name: 'the context.sh of OpenNebula',
    input: `NAME='vm 7'\nSSH_PUBLIC_KEY="${KEY}\n"\nUSER_DATA='${CONTEXT}'\n`,
    users: ['mia'],
    scripts: ['after'],
    reported: ['1:variable-not-used'],
  },
  {
    name: 'a document stored by CernVM Online',
    input: `VM_CONTEXT_UUID=0\nEC2_USER_DATA=${Buffer.from(INI).toString('base64')}\nROOT_PUBKEY=${Buffer.from(KEY).toString('base64')}\n`,
    users: ['mia'],
    reported: [],
  },
]

describe.each([
  ['a part of a message', PARTS],
  ['a value', VALUES],
  ['a script', SCRIPTS],
  ['a text that came wrapped', WRAPPED],
])('%s', (_, rows) => {
  test.each(rows)('is used as far as possible, and each oddity is reported with its line: $name', async (row) => {
    const { users, scripts, reported } = await planned(row.input)
    expect({ users, scripts, reported }).toEqual({
      users: row.users,
      scripts: row.scripts ?? [],
      reported: row.reported,
    })
  })
})

describe('a text that contains no context', () => {
  test.each([
    ['', 'an empty text'],
    ['\n# later\n', 'nothing but comments'],
    ['#cloud-config\n', 'this cloud-config'],
    ['#cloud-config-archive\n[]\n', 'a cloud-config archive'],
    [Buffer.from('#include\nhttps://example.org/\n').toString('base64'), 'an include list'],
    ['## template: basic\n#cloud-config\n', 'a template of an unknown kind'],
    ['users:\n  - name: mia\n', 'a YAML document'],
    ['{"users": ["mia"]}\n', 'a JSON document'],
    ['<!DOCTYPE html>\n<html><body>502</body></html>\n', 'a web page'],
    ['<powershell>\nGet-Date\n</powershell>\n', 'a Windows script'],
    [`${KEY}\n`, 'an SSH key'],
    ['echo hello\n', 'not a context'],
  ])('is rejected with one message that identifies it: %j', async (text, what) => {
    const { plan, diagnostics } = await planned(text)
    expect(plan).toBeUndefined()
    expect(diagnostics.filter(isError)).toMatchObject([
      { code: 'nothing-used', message: expect.stringContaining(what), hint: expect.any(String) },
    ])
    expect(diagnostics.every((one) => isError(one) || one.severity === 'info')).toBe(true)
  })

  test.each(['[cernvm]\nusers=mia\n', '[condor]\ncondor_master=m\n', '[cernmv]\nusers=mia:mia:\n'])(
    'is not a success when everything in it is skipped: %j',
    async (text) => {
      const { plan, diagnostics } = await planned(text)
      expect(plan).toBeUndefined()
      expect(diagnostics.some(isError)).toBe(true)
    },
  )
})

test('a strict plan fails as soon as anything is skipped or odd', async () => {
  for (const { input, reported } of [...VALUES, ...SCRIPTS]) {
    const { text, diagnostics } = await planned(input)
    const isClean = diagnostics.every(({ severity }) => severity === 'info')
    const strict = planContext(decodeContext(text), FACTS, { isStrict: true })
    if (isClean) expect(strict.plan, reported.join()).toBeDefined()
    else expect(strict.plan, reported.join()).toBeUndefined()
  }
})

test('the first listed user is the administrator, and nobody else is if that user is skipped', async () => {
  const admins = async (users: string) => {
    const { plan } = await planned(`[cernvm]\nusers=${users}\nauto_login=on\nedition=Desktop\n`)
    return plan?.resources.flatMap((one) => (one.kind === 'user' && one.groupsWhenCreated.length > 0 ? [one.name] : []))
  }
  expect(await admins('mia:lab:,guest:guest:')).toEqual(['mia'])
  expect(await admins('mia:lab,guest:guest:')).toEqual([])
})

test('a certificate whose owner is invalid is not installed for anyone', async () => {
  const text = `${INI}x509-user=no/body\nx509-cert=${Buffer.from('PEM\n').toString('base64')}\n`
  const { plan, reported } = await planned(text)
  expect(plan?.resources.filter((one) => one.kind === 'file')).toEqual([])
  expect(reported).toEqual(['6:invalid-value', '7:invalid-value'])
})

const TRIALS = new URL('../../../../shared/data/trials/', import.meta.url)
/** Users and scripts of each trial. The one for a discontinued service has neither. */
const TRIAL_RESULTS: Readonly<Record<string, readonly [users: readonly string[], scripts: number]>> = {
  t01: [['ada'], 0],
  t02: [['ada'], 1],
  t05: [['ada'], 1],
  t08: [['ada'], 1],
  t10: [['ada'], 1],
  t12: [['ada'], 0],
  t15: [['ada'], 0],
  t17: [[], 0],
  t20: [['ada'], 0],
  t22: [[], 1],
  t24: [['ada'], 0],
  t28: [[], 1],
  t30: [['ada'], 1],
  t31: [['ada'], 0],
  t34: [[], 0],
  t43: [['ada'], 0],
}

test('the trial contexts produce the results in their table', { tags: ['outside-data'] }, async () => {
  const files = readdirSync(TRIALS).filter((name) => /^t\d/.test(name))
  expect(files).toHaveLength(Object.keys(TRIAL_RESULTS).length)
  for (const name of files) {
    const saved = readFileSync(new URL(name, TRIALS))
    // Its encoding cannot be told from its bytes. It gives its result once it is saved as the message advises.
    const isLatin1 = name.includes('latin1')
    if (isLatin1) await expect(planned(saved)).rejects.toThrow('is not UTF-8: line 1')
    const { users, scripts, plan } = await planned(isLatin1 ? Buffer.from(saved.toString('latin1')) : saved)
    expect([users, scripts.length], name).toEqual(TRIAL_RESULTS[name.slice(0, 3)])
    expect(plan === undefined, name).toBe(name.startsWith('t34'))
  }
})

test('boot loader settings get a warning, and the rest is planned', () => {
  const text = `${INI}[ucernvm-begin]\ncvmfs_branch=cernvm-sl7.cern.ch\n[ucernvm-end]\n`
  const { plan, diagnostics } = planContext(decodeContext(text), FACTS)
  expect(diagnostics).toContainEqual(expect.objectContaining({ code: 'boot-block-unused', severity: 'warning' }))
  expect(plan).toBeDefined()
})
