import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Resource } from '@muster/contexts/resources/resource.ts'
import { describe, expect, test } from 'vitest'
import { type Execution, newExecution } from '../../src/apply/execution.ts'
import { createDiskTree } from '../../src/apply/filesystem/disk-tree.ts'
import { inspectSshPort, ufwSshRules } from '../../src/apply/handlers/port.ts'
import { recordAdded } from '../../src/apply/inventory/inventory-draft.ts'
import { inspectPruned } from '../../src/apply/inventory/prune.ts'
import { prune } from '../../src/apply/inventory/remove-resources.ts'
import type { TargetMachine } from '../../src/apply/machine.ts'
import { planStoppingDaemons, resumeDaemons } from '../../src/apply/packages/daemons.ts'
import { startRun } from '../../src/apply/plan-run.ts'
import { findPendingShutdown } from '../../src/apply/scripts/defer-shutdown.ts'
import { isProtection } from '../../src/apply/services/protections.ts'
import { keepSshReachable, readSshPorts } from '../../src/apply/services/ssh-ports.ts'
import { applyText, depsFor, ORIGIN, openMachine, undoApply } from './apply-fixture.ts'
import { fillTree, MINIMAL, makeTree } from './tree-fixture.ts'

const LINKS = 'etc/systemd/system/multi-user.target.wants'
const UNITS = 'lib/systemd/system'

/** Treats a tree as a running system, with the programs in the folder `tools`. */
async function openLiveMachine(root: string, tools: string) {
  const opened = await openMachine(depsFor(root), { packageManager: 'apt', path: `${tools}:/usr/bin:/bin` })
  // An ordinary user cannot give files to root.
  const change: TargetMachine['change'] = (mutations) =>
    opened.machine.change(mutations.map((one) => ('owner' in one ? { ...one, owner: undefined } : one)))
  return { ...opened.machine, change, setting: { ...opened.machine.setting, isLive: true, isRoot: true } }
}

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
    const machine = await openLiveMachine(root, tools)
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
  ['Type=oneshot\nExecStart=/opt/rules.sh', true],
  ['Type=oneshot\nExecStart=nft add rule inet filter input tcp dport 111 reject', true],
  ['Type=oneshot\nExecStart=iptables -A INPUT -p tcp --dport 80 -j ACCEPT', false],
])('a unit with %s is a protection: %s', async (line, expected) => {
  const root = makeTree({ [`${UNITS}/some.service`]: `[Unit]\n${line}\n`, 'opt/rules.sh': 'iptables -P INPUT DROP' })
  expect(await isProtection(createDiskTree(root), 'some.service')).toBe(expected)
})

test("Muster's own rules for a firewall are no protection, so they leave with a cluster's last user", async () => {
  const root = makeTree({ [`${UNITS}/muster-limits.service`]: '[Unit]\nPartOf=nftables.service\n' })
  expect(await isProtection(createDiskTree(root), 'muster-limits.service')).toBe(false)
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
  ['ufw allow 20:25,80/tcp', []],
  ['ufw allow 22/udp', ['ufw allow 22/tcp']],
  ['ufw limit 2222/tcp', ['ufw limit 22/tcp']],
  ['ufw allow from 192.0.2.0/24 to any port 2222', ['ufw allow from 192.0.2.0/24 to any port 22 proto tcp']],
  ['ufw allow in on wg0 to any port 2222 proto tcp', ['ufw allow in on wg0 to any port 22 proto tcp']],
  ['ufw allow from 192.0.2.0/24 to any port 22 proto tcp', []],
])('after %s, port 22 is opened for ssh with %j', (added, commands) => {
  expect(ufwSshRules(22, [2222], `Added user rules:\n${added}\n`).map(({ add }) => add.join(' '))).toEqual(commands)
})

test.each([
  ['/etc/web/site.conf', 'none', 'remove'],
  ['/etc/web/site.conf', 'remove', 'none'],
  ['/etc/motd', 'none', 'none'],
] as const)(
  'if %s leaves and the action for web.service is %s, that for its restart is %s',
  async (path, own, action) => {
    const { machine } = await openMachine(depsFor(makeTree(MINIMAL)))
    const execution = newExecution()
    const change = { action: own, address: 'service:web.service', kind: 'service', undo: 'exact' } as const
    execution.changes.push({ ...change, summary: 'service web.service', notes: [] })
    machine.noteChangedPath(path)
    const traces = [{ of: 'effect' as const, what: 'restart', done: [], undo: [['true']] }]
    const title = { address: 'restart:web.service', kind: 'restart', summary: '', specDigest: '' } as const
    const planRun = startRun({ contextDigest: '', resources: [] }, execution, {
      isStrict: false,
      canLeaveOut: true,
      incomplete: undefined,
    })
    await prune({ ...title, paths: ['/etc/web/'], traces }, machine, planRun)
    expect(execution.changes.at(-1)?.action).toBe(action)
  },
)

test.each([
  ['muster-deferred@reboot.service loaded active running', '', [/^reboots in 15 seconds/]],
  ['0 loaded units listed.', 'MODE=poweroff', [/^shuts down at the time/]],
  ['0 loaded units listed.', '', []],
])('with the units "%s" and the schedule "%s", the result reports %s', async (units, scheduled, expected) => {
  const root = makeTree({
    ...MINIMAL,
    'run/systemd/system/muster-deferred@.service': '',
    'run/systemd/shutdown/scheduled': scheduled,
  })
  const tools = makeTree({ systemctl: { text: `#!/bin/sh\necho ${units}\n`, mode: 0o755 } })
  const warnings = await findPendingShutdown(await openLiveMachine(root, tools))
  expect(warnings.map(({ message }) => message)).toEqual(expected.map((one) => expect.stringMatching(one)))
})

describe("a protection's files", () => {
  const [JAIL, GUARD, NOT_INSTALLED] = ['/etc/fail2ban/jail.local', '/etc/systemd/system/guard.service', '/etc/ufw/x']
  const [RULES, SUDO] = ['/opt/rules.sh', '/etc/sudoers.d/guard']
  const content = `Before=network-pre.target\nExecStart=-${RULES} ${SUDO}\n`
  const PATHS = [JAIL, GUARD, RULES, SUDO, NOT_INSTALLED, '/etc/motd']
  const contextWith = (paths: readonly string[]) =>
    `#cloud-config\n${JSON.stringify({ write_files: paths.map((path) => ({ path, content })) })}\n`

  async function start() {
    const deps = depsFor(makeTree({ ...MINIMAL, [`${UNITS}/fail2ban.service`]: '[Unit]\n' }))
    await applyText(deps, contextWith(PATHS))
    return { deps, present: () => PATHS.filter((path) => existsSync(join(deps.root, path))) }
  }

  // Without root, a file never gets its declared owner, so it does not count as applied.
  test('stay when their context leaves, and belong to it again when it returns', { tags: ['root'] }, async () => {
    const { deps, present } = await start()
    const { warnings } = await undoApply(deps)
    expect(present()).toEqual([JAIL, GUARD, RULES])
    expect(warnings).toContainEqual(
      expect.objectContaining({ message: 'kept: it configures fail2ban.service, which protects the machine' }),
    )
    await applyText(deps, contextWith(PATHS))
    expect(present()).toEqual(PATHS)
    await applyText(deps, contextWith(['/etc/motd']))
    expect(present()).toEqual(['/etc/motd'])
  })
})

describe('sshd', () => {
  const OWN = 'etc/ssh/sshd_config.d/own.conf'

  async function start(firewallState: string, settings: string) {
    const root = makeTree({
      ...MINIMAL,
      'etc/ssh/sshd_config': 'Include /etc/ssh/sshd_config.d/*.conf\n',
      [OWN]: settings,
      [`${UNITS}/nftables.service`]: '[Unit]\n',
    })
    const tools = makeTree({ systemctl: { text: `#!/bin/sh\necho ActiveState=${firewallState}\n`, mode: 0o755 } })
    const machine = await openLiveMachine(root, tools)
    return async (next: string) => {
      const execution: Execution = { changes: [], notDone: [], warnings: [] }
      const finish = await keepSshReachable(machine, execution, false)
      fillTree(root, { [OWN]: next })
      await finish(machine)
      return { ports: await readSshPorts(machine.tree), plan: execution.changes.map(({ summary }) => summary) }
    }
  }

  test('keeps its port behind nftables until its context returns', async () => {
    const change = await start('active', '')
    expect((await change('Port 2222')).ports).toEqual([2222])
    const left = await change('')
    expect([left.ports, left.plan[0]]).toEqual([[22, 2222], expect.stringContaining('still answers on port 2222')])
    expect(await change('')).toEqual({ ports: [22, 2222], plan: [] })
    expect((await change('Port 2222')).ports).toEqual([2222])
  })

  test('moves back without such a firewall', async () => {
    const change = await start('inactive', 'Port 2222')
    expect((await change('')).ports).toEqual([22])
  })

  test('loses the rule that opened a port for it, once it no longer listens there', async () => {
    const ufw = '#!/bin/sh\n[ "$1" = show ] && printf "ufw deny 22\\nufw allow 2222\\n" || echo "$*" >> "$0.log"\n'
    const root = makeTree({
      ...MINIMAL,
      'etc/ssh/sshd_config': 'Port 2222',
      'etc/ufw/ufw.conf': 'ENABLED=yes',
      'usr/bin/ufw': { text: ufw, mode: 0o755 },
      'usr/bin/ss': { text: '#!/bin/sh\ncat "$0.out"\n', mode: 0o755 },
    })
    const machine = await openLiveMachine(root, join(root, 'usr/bin'))
    async function change(settings: string, sockets: string) {
      const finish = await keepSshReachable(machine, { changes: [], notDone: [], warnings: [] }, false)
      fillTree(root, { 'etc/ssh/sshd_config': settings, 'usr/bin/ss.out': sockets, 'usr/bin/ufw.log': '' })
      await finish(machine)
      return readFileSync(join(root, 'usr/bin/ufw.log'), 'utf8')
    }
    expect(await change('Port 22', '')).toBe('delete deny 22\nallow 22/tcp\n')
    expect(await change('Port 2222', 'LISTEN 0 128 *:22')).toBe('')
    expect(await change('Port 2222', '')).toBe('delete allow 22/tcp\ndeny 22\n')
    expect(await change('Port 2222', '')).toBe('')
  })

  test("gets its new port in firewalld's zones that allowed the old one", async () => {
    const text = `#!/bin/sh
case "$*" in
  --state | '--zone=work --query-port=2222/tcp') ;;
  --get-active-zones) printf 'public (default)\\n  interfaces: eth1\\nwork\\n  sources: 192.0.2.0/24\\n' ;;
  *--add-*) echo "$*" >> "$0.added" ;;
  *) exit 1 ;;
esac
`
    const root = makeTree({ ...MINIMAL, 'usr/bin/firewall-cmd': { text, mode: 0o755 } })
    const machine = await openLiveMachine(root, join(root, 'usr/bin'))
    await (await inspectSshPort(22, [2222], machine)).perform?.(machine)
    expect(readFileSync(join(root, 'usr/bin/firewall-cmd.added'), 'utf8')).toBe(
      '--zone=work --add-port=22/tcp\n--permanent --zone=work --add-port=22/tcp\n',
    )
  })
})
