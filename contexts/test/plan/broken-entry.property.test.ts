import { readdirSync, readFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { planContext } from '../../src/plan/plan-context.ts'
import type { Resource } from '../../src/resources/resource.ts'
import { decodeContext } from '../../src/userdata/decode.ts'
import { readTransport } from '../../src/userdata/encoding/transport.ts'
import { FACTS } from '../example-facts.ts'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG0Bd3Bn4oL6J4bXk0TgkqUuGSqGRZUjJ9CLyzDGnYXf mia@example.org'
const CLOUD = { ...FACTS, metadata: { publicKeys: [KEY] } }

/** Shaped like the published contexts: a guarded script, the usual sections, a boot block. */
const OWN = `#!/bin/sh.before
if ! cat /proc/$PPID/cmdline | grep -q amiconfig; then
exit 0
fi
cat <<END > /etc/skel/.profile
[profile]
END
exit 0

[amiconfig]
plugins=cernvm squid hostname
[hostname]
hostname=node7
[cernvm]
organisations=LAB
users=mia:lab:$6$s$h, tom:lab:$6$s$h,ida::$6$s$h
shell=/bin/bash
environment=LAB_ROOT=/opt/lab,LAB_MODE=fast
repositories=grid,sft,lab.example.org
services=sshd,docker
startxdm=on
auto_login=on
edition=Desktop
eos-server=root://eospublic.cern.ch
x509-user=tom
x509-cert=UEVNCg==
desktop_icons=Lab,QQ==%Help,Qg==
swap_size=2G
[squid]
backends=a.example.org,b.example.org
cache_dir_size=1000
[ucernvm-begin]
cvmfs_branch=cernvm-sl7.cern.ch
[ucernvm-end]
`

const SHARED = new URL('../../../../shared/data/public-contexts/', import.meta.url)

/** Ways to break one entry: its key, its value, a list item or the whole line. */
const breakage = fc.oneof(
  fc.constantFrom(
    '',
    '\t',
    '\u0001',
    '\u00a0',
    ':::',
    '=',
    '"',
    '/../',
    '%',
    '|',
    ' x y ',
    '\ufffd',
    '{{self.x}}',
    '$(',
  ),
  fc.string({ unit: 'binary', maxLength: 12 }).map((text) => text.replace(/[\0\r\n,]/g, '')),
)

interface Entry {
  readonly from: number
  readonly to: number
}

/** The entries of all options below the script, delimited by the separator, commas and the end of the line. */
function entriesOf(text: string): readonly Entry[] {
  const start = Math.max(0, text.search(/^\[(?:amiconfig|cernvm|squid|hostname)\]/m))
  return Array.from(text.slice(start).matchAll(/(?<=[=,])[^,\n]+(?=[,\n])/g), ({ index, 0: entry }) => ({
    from: start + index,
    to: start + index + entry.length,
  }))
}

function accountsOf(resources: readonly Resource[]): readonly string[] {
  return resources.flatMap((one) => {
    if (one.kind === 'user') return [`user ${one.name}`]
    return one.kind === 'ssh-key' ? [`key of ${one.user}`] : []
  })
}

async function accountsIn(bytes: Uint8Array): Promise<readonly string[]> {
  const { text, diagnostics } = await readTransport(bytes)
  return accountsOf(planContext(decodeContext(text, diagnostics), CLOUD).plan?.resources ?? [])
}

async function contains(text: string, numRuns = 400): Promise<void> {
  const whole = await accountsIn(Buffer.from(text))
  expect(whole.length).toBeGreaterThan(0)
  const entries = entriesOf(text)
  const location = fc.record({
    entry: fc.constantFrom(...entries),
    at: fc.nat({ max: 40 }),
    length: fc.nat({ max: 40 }),
    wrong: breakage,
  })
  await fc.assert(
    fc.property(location, async ({ entry, at, length, wrong }) => {
      const from = Math.min(entry.to, entry.from + at)
      const to = Math.min(entry.to, from + length)
      const accounts = await accountsIn(Buffer.from(text.slice(0, from) + wrong + text.slice(to)))
      const broken = text.slice(entry.from, entry.to).trim().split(':', 1)[0] ?? ''
      const unconcerned = whole.filter((one) => one !== `user ${broken}`)
      // Naming a plugin that does not run changes the selection; it is not a fault in that plugin's resources.
      expect(accounts).toEqual(expect.arrayContaining(unconcerned))
    }),
    { numRuns, seed: 11 },
  )
}

describe('one randomly broken entry', () => {
  test('leaves unrelated users and keys intact in a typical context', () => contains(OWN))

  test('leaves them intact in every public context', { tags: ['outside-data'] }, async () => {
    const names = readdirSync(SHARED)
    expect(names.length).toBeGreaterThan(0)
    for (const name of names) await contains(readFileSync(new URL(name, SHARED), 'utf8'), 60)
  })
})
