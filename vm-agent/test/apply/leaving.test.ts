import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Resource } from '@muster/contexts/resources/resource.ts'
import { describe, expect, test } from 'vitest'
import { createDiskTree } from '../../src/apply/filesystem/disk-tree.ts'
import { ufwSshRules } from '../../src/apply/handlers/port.ts'
import { recordAdded } from '../../src/apply/inventory/inventory-draft.ts'
import { inspectPruned } from '../../src/apply/inventory/prune.ts'
import type { TargetMachine } from '../../src/apply/machine.ts'
import { planStoppingDaemons, resumeDaemons } from '../../src/apply/packages/daemons.ts'
import { isProtection } from '../../src/apply/services/protections.ts'
import { readSshPorts } from '../../src/apply/services/ssh-ports.ts'
import { depsFor, ORIGIN, openMachine } from './apply-fixture.ts'
import { MINIMAL, makeTree } from './tree-fixture.ts'

const LINKS = 'etc/systemd/system/multi-user.target.wants'
const UNITS = 'lib/systemd/system'

describe('the daemons of packages', () => {
  /** A machine on which contexts have installed all packages but `mine`. Each has an enabled unit of its name. */
  async function withPackages() {
    const relations = { web: 'Depends: a | db (>= 1)', db: '', shop: 'Recommends: db', guard: '', cache: '' }
    const status = Object.entries({ ...relations, mine: 'Pre-Depends: cache:any' })
      .map(([name, fields]) => `Package: ${name}\nStatus: install ok installed\n${fields}\n\n`)
      .join('')
    const files = Object.keys(relations).flatMap((name) => [
      [
        `${UNITS}/${name}.service`,
        `${name === 'guard' ? 'Before=network-pre.target\n' : ''}WantedBy=multi-user.target\n`,
      ],
      [`${LINKS}/${name}.service`, { link: `/${UNITS}/${name}.service` }],
    ])
    const tools = makeTree({
      'dpkg-query': { text: `#!/bin/sh\necho /${UNITS}/$2.service\n`, mode: 0o755 },
      systemctl: { text: '#!/bin/sh\necho ActiveState=inactive\n', mode: 0o755 },
    })
    const root = makeTree({
      ...MINIMAL,
      ...Object.fromEntries(files),
      'var/lib/dpkg/status': status,
      'run/systemd/system': { directory: 0o755 },
    })
    const opened = await openMachine(depsFor(root), { packageManager: 'apt', path: `${tools}:/usr/bin:/bin` })
    // An ordinary user cannot give files to root.
    const change: TargetMachine['change'] = (mutations) =>
      opened.machine.change(mutations.map((one) => ('owner' in one ? { ...one, owner: undefined } : one)))
    const machine = { ...opened.machine, change, setting: { ...opened.machine.setting, isLive: true, isRoot: true } }
    recordAdded(machine.inventory, ['web', 'shop'], Object.keys(relations))
    const reported = { changes: [], warnings: [] }
    async function switchTo(...names: string[]) {
      const resources = names.map((name): Resource => ({ kind: 'package', name, origin: ORIGIN }))
      await planStoppingDaemons({ contextDigest: '', resources }, reported).run(machine)
      await resumeDaemons(resources, machine, reported)
      return readdirSync(join(root, LINKS)).map((unit) => unit.replace('.service', ''))
    }
    return { root, reported, switchTo }
  }

  test('are disabled once no context needs them, except for protections and what other packages need', async () => {
    const { root, reported, switchTo } = await withPackages()
    expect(await switchTo('shop')).toEqual(['cache', 'db', 'guard', 'shop'])
    expect(await switchTo()).toEqual(['cache', 'guard'])
    expect(reported.warnings).toMatchObject([
      { message: 'kept: guard.service stays on, because it protects the machine' },
      { message: 'kept: cache.service keeps running, because other packages need cache' },
    ])
    expect(existsSync(join(root, UNITS, 'web.service'))).toBe(true)
  })

  test('return with the context that needs them, and with no other', async () => {
    const { switchTo } = await withPackages()
    await switchTo()
    expect(await switchTo('web')).toEqual(['cache', 'db', 'guard', 'web'])
    expect(await switchTo()).toEqual(['cache', 'guard'])
  })
})

test.each([
  ['Before=network-pre.target shutdown.target', true],
  ['Before=sshd.service', true],
  ['ConditionSecurity=apparmor', true],
  ['PartOf=firewalld.service', true],
  ['After=network-online.target firewalld.service', false],
  ['ConditionSecurity=!selinux', false],
])('a unit with %s is a protection: %s', async (line, expected) => {
  const root = makeTree({ [`${UNITS}/some.service`]: `[Unit]\n${line}\n` })
  expect(await isProtection(createDiskTree(root), 'some.service')).toBe(expected)
})

test.each([
  ['port', 'port:22', 'ssh needs this port'],
  ['service', 'service:fail2ban', 'protects the machine'],
] as const)('leaving a context keeps its %s, %s', async (kind, address, reason) => {
  const { machine } = await openMachine(depsFor(makeTree({ ...MINIMAL, 'etc/ssh/sshd_config': '' })))
  const traces = [{ of: 'effect' as const, what: address, done: [], undo: [['false']] }]
  expect(await inspectPruned({ address, kind, summary: '', specDigest: '', traces }, machine)).toMatchObject({
    action: 'none',
    warnings: [{ code: 'kept', message: expect.stringContaining(reason) }],
  })
})

test.each([
  ['#Port 23', [22]],
  ['Port 2222\n  port=23', [23, 2222]],
  ['Port 2222\nListenAddress [::1]:24', [24]],
  ['ListenAddress ::1\nListenAddress 192.0.2.1:24', [22, 24]],
])('sshd with %j listens on %j', async (text, ports) => {
  const root = makeTree({
    'etc/ssh/sshd_config': 'Include sshd_config.d/*.conf\n',
    'etc/ssh/sshd_config.d/own.conf': text,
    'etc/ssh/sshd_config.d/old.conf.bak': 'Port 1',
  })
  expect(await readSshPorts(createDiskTree(root))).toEqual(ports)
})

test.each([
  ['ufw allow 2222', ['ufw allow 22/tcp']],
  ["ufw deny 22 comment 'moved'", ['ufw delete deny 22', 'ufw allow 22/tcp']],
  ['ufw limit OpenSSH', []],
  ['ufw allow from 192.0.2.0/24 to any port 22 proto tcp', []],
])('after %s, port 22 is opened for ssh with %j', (added, commands) => {
  expect(ufwSshRules(22, `Added user rules:\n${added}\n`).map(({ add }) => add.join(' '))).toEqual(commands)
})
