import { appendFileSync, existsSync, lstatSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { MountResource, Resource } from '@muster/contexts/resources/resource.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { describe, expect, test } from 'vitest'
import { withHostsTemplate } from '../../../src/apply/cloud-init/hosts-template.ts'
import { createDiskTree } from '../../../src/apply/filesystem/disk-tree.ts'
import { applyAs, applyResources, depsFor, ORIGIN } from '../apply-fixture.ts'
import { roundTrip } from '../round-trip.ts'
import { MINIMAL, makeTree, type Node, readTree, snapshot } from '../tree-fixture.ts'

const origin = ORIGIN
const FSTAB = '# static\nLABEL=root / ext4 defaults 0 1\n/dev/vdb /mnt auto nofail,comment=cloudconfig 0 2\n'
const STOCK: Readonly<Record<string, Node>> = {
  ...MINIMAL,
  'etc/fstab': FSTAB,
  'etc/motd': 'fi\nwelcome\n',
  'etc/debian_version': '12\n',
  'etc/localtime': { link: '/usr/share/zoneinfo/Etc/UTC' },
  'etc/sudoers': '@includedir /etc/sudoers.d\n',
  'usr/bin/sudo': { text: '', mode: 0o755 },
  'usr/share/zoneinfo/Europe/Zurich': 'TZif2',
  'usr/share/zoneinfo/leapseconds': '# text',
  mnt: { directory: 0o755 },
  srv: { directory: 0o755 },
}
const modeOf = (root: string, path: string) => lstatSync(join(root, path)).mode & 0o7777

const append = (text: string, path = '/etc/motd') =>
  ({ kind: 'append', path, content: new Secret(text), origin }) as const
const sudo = (user: string, ...rules: string[]): Resource => ({ kind: 'sudo', user, rules, origin })
const timezone = (zone: string): Resource => ({ kind: 'timezone', zone, origin })
function mount(device: string, path: string, more: Partial<MountResource> = {}): Resource {
  return { kind: 'mount', device, path, type: 'auto', options: 'nofail', dump: 0, pass: 2, origin, ...more }
}

test('each kind is rolled back exactly, and removed when a later context drops it', async () => {
  const resources = [
    { ...append('more\n'), mode: 0o600 },
    append('new\n', '/opt/new/file'),
    sudo('ann', 'ALL=(ALL) ALL'),
    timezone('Europe/Zurich'),
    mount('vdc', '/mnt'),
    mount('vdd', '/srv'),
  ]
  const root = makeTree(STOCK)
  await roundTrip(root, resources)
  const [before, deps] = [snapshot(root), depsFor(root)]
  expect((await applyAs(deps, 'first', resources)).changed).toHaveLength(resources.length)
  expect((await applyAs(deps, 'second', [])).warnings).toEqual([])
  expect(snapshot(root)).toEqual(before)
})

describe('an append', () => {
  test('is made once, even if others add more, and is replaced by its next version', async () => {
    const root = makeTree(STOCK)
    const deps = depsFor(root)
    await applyAs(deps, 'first', [append('one\n')])
    appendFileSync(join(root, 'etc/motd'), 'theirs\n')
    expect((await applyAs(deps, 'first', [append('one\n')])).changed).toEqual([])
    await applyAs(deps, 'second', [append('two\n')])
    expect(readTree(root, 'etc/motd')).toBe('fi\nwelcome\ntheirs\ntwo\n')
  })

  test('is made although its text occurs earlier in the file', async () => {
    const root = makeTree(STOCK)
    await applyResources(depsFor(root), [append('fi\n')])
    expect(readTree(root, 'etc/motd')).toBe('fi\nwelcome\nfi\n')
  })

  test('is restored byte for byte when neither text ends with a line break', async () => {
    const root = makeTree({ ...STOCK, 'etc/motd': 'a' })
    const deps = depsFor(root)
    await applyAs(deps, 'first', [append('b')])
    expect(readTree(root, 'etc/motd')).toBe('ab')
    await applyAs(deps, 'second', [])
    expect(readTree(root, 'etc/motd')).toBe('a')
  })
})

describe('sudo rules', () => {
  test('go into a file that sudo reads, also for a name with a dot', async () => {
    const root = makeTree(STOCK)
    await applyResources(depsFor(root), [sudo('ann.lee', 'ALL=(ALL) ALL\n', 'ALL=NOPASSWD: /bin/ls')])
    const path = 'etc/sudoers.d/90-muster-ann%2elee'
    expect(readTree(root, path)).toBe('ann.lee ALL=(ALL) ALL\nann.lee ALL=NOPASSWD: /bin/ls\n')
    expect([modeOf(root, path), modeOf(root, 'etc/sudoers.d')]).toEqual([0o440, 0o750])
  })

  test.each([sudo('ann', 'ALL=/bin/ls\nbob ALL=ALL'), sudo('../x', 'ALL=ALL'), sudo('%users', 'ALL=ALL')])(
    'cannot reach other accounts or files',
    async (resource) => {
      const root = makeTree(STOCK)
      const { notDone } = await applyResources(depsFor(root), [resource])
      expect(notDone[0]?.reason).toContain('are not valid')
      expect(existsSync(join(root, 'etc/sudoers.d'))).toBe(false)
    },
  )

  test('are reported if sudo would not read them', { tags: ['root'] }, async () => {
    const root = makeTree({ ...STOCK, 'etc/sudoers': '# includedir /etc/sudoers.d\n' })
    const { notDone } = await applyResources(depsFor(root), [sudo('ann', 'ALL=ALL')])
    expect(notDone[0]?.reason).toContain('does not include /etc/sudoers.d')
  })
})

describe('a time zone', () => {
  test('is set in both places that Debian has', async () => {
    const root = makeTree(STOCK)
    await applyResources(depsFor(root), [timezone('Europe/Zurich')])
    expect(readlinkSync(join(root, 'etc/localtime'))).toBe('/usr/share/zoneinfo/Europe/Zurich')
    expect(readTree(root, 'etc/timezone')).toBe('Europe/Zurich\n')
  })

  test.each(['Europe/Zuerich', 'Europe', 'leapseconds', '../../../etc/shadow'])('named %s is not set', async (zone) => {
    const { actions, notDone } = await applyResources(depsFor(makeTree(STOCK)), [timezone(zone)])
    expect(actions).toEqual(['none'])
    expect(notDone[0]?.hint).toContain('list-timezones')
  })
})

describe('a mount', () => {
  test.each([
    [mount('vdc', '/data'), '/dev/vdc\t/data\tauto\tnofail\t0\t2'],
    [mount('/dev/vdd', '/data'), '/dev/vdd1\t/data\tauto\tnofail\t0\t2'],
    [mount('nvme1n1.2', '/data'), '/dev/nvme1n1p2\t/data\tauto\tnofail\t0\t2'],
    [mount('nas:/a b', '/my data\nx', { type: 'nfs' }), 'nas:/a\\040b\t/my\\040data\\012x\tnfs\tnofail\t0\t2'],
    [mount('LABEL=swap', 'none', { type: 'swap' }), 'LABEL=swap\tnone\tswap\tnofail\t0\t2'],
  ])('is one line of fstab', async (resource, line) => {
    const root = makeTree({ ...STOCK, 'dev/vdd1': '' })
    await roundTrip(root, [resource], () => expect(readTree(root, 'etc/fstab')).toBe(`${FSTAB}${line}\n`))
  })

  test('that cloud-init has made already changes nothing', async () => {
    expect((await applyResources(depsFor(makeTree(STOCK)), [mount('vdb', '/mnt')])).actions).toEqual(['none'])
  })

  test('keeps its empty mount point when other resources are removed', async () => {
    const root = makeTree(STOCK)
    const deps = depsFor(root)
    await applyAs(deps, 'first', [mount('vdc', '/data/a'), append('x\n')])
    expect((await applyAs(deps, 'second', [mount('vdc', '/data/a')])).changed).toEqual(['remove append:/etc/motd'])
  })

  test('never replaces the root file system', async () => {
    await expect(applyResources(depsFor(makeTree(STOCK)), [mount('vdc', '/mnt/..')])).rejects.toThrow('on /')
  })
})

describe('a cloud-init step', () => {
  const config = new Secret('ntp: {}\n')
  const step: Resource = { kind: 'cloud-init', name: 'a', modules: ['ntp'], config, timeoutSeconds: 60, origin }

  test('is skipped in a tree', async () => {
    expect((await applyResources(depsFor(makeTree()), [step])).notDone).toMatchObject([{ isSkipped: true }])
  })

  test('is not done on a machine without cloud-init', async () => {
    const { notDone } = await applyResources(depsFor(makeTree()), [step], { isLive: true, isRoot: true })
    expect(notDone[0]?.reason).toBe('ntp did not run: cloud-init is not installed')
    expect(notDone[0]?.isSkipped).toBeUndefined()
  })
})

test.each([
  ['etc/cloud/cloud.cfg.d/01_site.cfg', 'manage_etc_hosts: true\n', true],
  ['var/lib/cloud/instance/cloud-config.txt', '#cloud-config\n---\nmanage_etc_hosts: template\n', true],
  ['etc/cloud/cloud.cfg', 'manage_etc_hosts: localhost\n', false],
  ['etc/cloud/cloud.cfg', '# manage_etc_hosts: true\n', false],
])(
  "with %s saying %j, a change of /etc/hosts is repeated in cloud-init's template: %s",
  async (path, text, isRepeated) => {
    const template = 'etc/cloud/templates/hosts.debian.tmpl'
    const root = makeTree({ ...STOCK, [template]: '## template:jinja\n', [path]: text })
    const edits = [{ edit: 'line', line: '192.0.2.1 head' }] as const
    const edit: Resource = { kind: 'edit', path: '/etc/hosts', edits, whenMissing: 'create', mode: 0o644, origin }
    await applyResources(depsFor(root), await withHostsTemplate([edit], createDiskTree(root)))
    expect(readTree(root, 'etc/hosts')).toBe('192.0.2.1 head\n')
    expect(readTree(root, template)).toBe(`## template:jinja\n${isRepeated ? '192.0.2.1 head\n' : ''}`)
  },
)
