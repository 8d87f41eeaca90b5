import { chmodSync, existsSync, lstatSync, mkdirSync, readlinkSync, rmSync, symlinkSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { settingsOf } from '../src/install-options.ts'
import { PATHS } from '../src/layout.ts'
import { uninstall } from '../src/uninstall.ts'
import { verify } from '../src/verify.ts'
import { installIn, makeSmallTree, snapshot, type TreeKind } from './small-tree.ts'

const KINDS: readonly TreeKind[] = ['debian', 'split', 'el']

describe.each(KINDS)('in a tree of kind %s', (kind) => {
  test('install creates everything, a second install changes nothing, and uninstall restores the tree', async () => {
    using tree = makeSmallTree(kind)
    const before = snapshot(tree.outside)
    const first = await installIn(tree)
    expect(first.changes.map(({ action }) => action)).not.toContain('replace')
    expect(await verify(tree.root, { isImage: true })).toMatchObject({ differences: [], changedConfig: [] })
    expect(tree.read(PATHS.config)).toContain('\ncoordinator = https://muster.example.org\n')
    expect(lstatSync(join(tree.root, PATHS.agent)).mode & 0o7777).toBe(0o755)
    expect(lstatSync(join(tree.root, PATHS.state)).mode & 0o7777).toBe(0o700)

    const between = snapshot(tree.outside)
    expect((await installIn(tree)).changes).toEqual([])
    expect(snapshot(tree.outside)).toEqual(between)

    expect((await uninstall({ root: tree.root, isPurge: false })).kept).toEqual([])
    rmSync(join(tree.root, '.autorelabel'), { force: true })
    expect(snapshot(tree.outside)).toEqual(before)
  })
})

describe('paths that legacy contexts expect', () => {
  test('link to bash, wherever it is', async () => {
    for (const kind of KINDS) {
      using tree = makeSmallTree(kind)
      await installIn(tree)
      for (const path of PATHS.shellNames) expect(readlinkSync(join(tree.root, path)), kind).toBe('bash')
    }
  })

  test('are left unchanged if the image has them', async () => {
    using tree = makeSmallTree()
    tree.write('usr/bin/sh.before', 'its own')
    await installIn(tree)
    expect(tree.read('/bin/sh.before')).toBe('its own')
    await uninstall({ root: tree.root, isPurge: true })
    expect(tree.read('/bin/sh.before')).toBe('its own')
  })

  test('are left out without bash', async () => {
    using tree = makeSmallTree()
    unlinkSync(join(tree.root, 'usr/bin/bash'))
    await installIn(tree)
    expect(existsSync(join(tree.root, 'bin/sh.before'))).toBe(false)
  })
})

describe("an administrator's configuration", () => {
  test('is preserved and reported', async () => {
    using tree = makeSmallTree()
    tree.write(PATHS.config, 'coordinator = https://other.example.org')
    tree.write(PATHS.profile, 'mine\n')
    const report = await installIn(tree)
    expect(report.kept).toEqual([
      { path: PATHS.profile, reason: 'it was changed on this machine' },
      { path: PATHS.config, reason: 'it sets coordinator = https://other.example.org' },
    ])
    expect(tree.read(PATHS.config)).toBe('coordinator = https://other.example.org')
    await uninstall({ root: tree.root, isPurge: false })
    expect(tree.read(PATHS.config)).toBe('coordinator = https://other.example.org')
    expect(tree.read(PATHS.profile)).toBe('mine\n')
  })

  test('gets the missing settings, and uninstall removes only those', async () => {
    using tree = makeSmallTree()
    tree.write(PATHS.config, 'log_level = debug')
    await installIn(tree)
    expect(tree.read(PATHS.config)).toBe('log_level = debug\ncoordinator = https://muster.example.org\n')
    await installIn(tree, { settings: { console: '/dev/tty8' } })
    expect(tree.read(PATHS.config)).toBe(
      'log_level = debug\ncoordinator = https://muster.example.org\nconsole = /dev/tty8\n',
    )
    await uninstall({ root: tree.root, isPurge: false })
    expect(tree.read(PATHS.config)).toBe('log_level = debug')
  })

  test('a coordinator set by an earlier install is kept, whether or not a new one is given', async () => {
    using tree = makeSmallTree()
    await installIn(tree)
    const { kept } = await installIn(tree, { settings: { coordinator: 'https://new.example.org' } })
    expect(kept).toEqual([{ path: PATHS.config, reason: 'it sets coordinator = https://muster.example.org' }])
    await installIn(tree, { settings: {} })
    expect(await verify(tree.root, { isImage: true })).toMatchObject({ differences: [], changedConfig: [] })
  })

  test('uninstall keeps a modified file, and purge removes it along with the state', async () => {
    using tree = makeSmallTree()
    await installIn(tree)
    tree.write(PATHS.config, 'changed = 1\n')
    tree.write(`${PATHS.state}/agent-key.json`, '{}')
    expect((await uninstall({ root: tree.root, isPurge: false })).kept.toSorted()).toEqual([PATHS.config, PATHS.state])
    await installIn(tree)
    await uninstall({ root: tree.root, isPurge: true })
    expect(existsSync(join(tree.root, PATHS.state))).toBe(false)
  })
})

describe('files that Muster did not install', () => {
  test('a purge keeps the settings and state of the coordinator and the cloud agent', async () => {
    using tree = makeSmallTree()
    await installIn(tree)
    const others = ['/etc/muster/coordinator.ini', '/etc/muster/clouds.yaml', '/var/lib/muster-cloud-agent/key']
    for (const path of others) tree.write(path, 'theirs')
    await uninstall({ root: tree.root, isPurge: true })
    expect(others.map(tree.read)).toEqual(others.map(() => 'theirs'))
  })

  test('a conflicting file aborts the install with a next step; force overwrites it', async () => {
    using tree = makeSmallTree()
    tree.write(PATHS.launcher, 'not ours')
    const before = snapshot(tree.outside)
    await expect(installIn(tree)).rejects.toMatchObject({
      code: 'foreign-file',
      hint: expect.stringContaining('--force'),
    })
    expect(snapshot(tree.outside)).toEqual(before)
    await installIn(tree, { isForced: true })
    expect(tree.read(PATHS.launcher)).not.toBe('not ours')
  })

  test('a newer version replaces the installed files and removes obsolete ones', async () => {
    using tree = makeSmallTree()
    await installIn(tree, { hasFullScreen: true })
    tree.write('../agent', '#!/bin/sh\necho newer\n')
    const report = await installIn(tree, { version: '2.0.0' })
    expect(report).toMatchObject({ before: '1.0.0', version: '2.0.0' })
    expect(report.changes).toEqual([
      { action: 'replace', path: PATHS.agent },
      { action: 'remove', path: PATHS.consoleUnit },
      { action: 'remove', path: `${PATHS.enabledUnits}/muster-console.service` },
    ])
  })
})

describe('a tree with links that point outside it', () => {
  test.each([
    ['a link up', '../../..'],
    ['an absolute link', 'OUTSIDE'],
  ])('%s in place of a directory stays inside', async (_, target) => {
    using tree = makeSmallTree()
    mkdirSync(join(tree.outside, 'etc/muster'), { recursive: true })
    symlinkSync(target.replace('OUTSIDE', tree.outside), join(tree.root, 'etc/muster'))
    const before = snapshot(tree.outside)
    await installIn(tree).catch(() => undefined)
    const after = [...snapshot(tree.outside)].filter(([path, text]) => before.get(path) !== text)
    expect(after.filter(([path]) => !path.startsWith('/root/'))).toEqual([])
  })

  test("nothing is written through a link at a file's path, and the state is not purged through a link", async () => {
    using tree = makeSmallTree()
    tree.write('../secret', 'outside')
    mkdirSync(join(tree.root, 'usr/lib/muster'), { recursive: true })
    symlinkSync(join(tree.outside, 'secret'), join(tree.root, PATHS.agent))
    await expect(installIn(tree)).rejects.toMatchObject({ code: 'foreign-file' })
    await installIn(tree, { isForced: true })
    expect(tree.read('../secret')).toBe('outside')
    rmSync(join(tree.root, PATHS.state), { recursive: true })
    symlinkSync(tree.outside, join(tree.root, PATHS.state))
    await expect(installIn(tree)).rejects.toMatchObject({ code: 'foreign-file' })
    await uninstall({ root: tree.root, isPurge: true })
    expect(tree.read('../secret')).toBe('outside')
  })

  test('a symlink loop is rejected with a next step', async () => {
    using tree = makeSmallTree()
    symlinkSync('muster', join(tree.root, 'etc/muster'))
    await expect(installIn(tree)).rejects.toMatchObject({ code: 'unsafe-path', hint: expect.stringContaining('links') })
  })
})

describe('an image', () => {
  test('is reported to contain a key, a machine-id or a token, and a reset removes the first two', async () => {
    using tree = makeSmallTree()
    tree.write(PATHS.machineId, '0123456789abcdef0123456789abcdef\n')
    tree.write(PATHS.join, '[muster]\n')
    await installIn(tree)
    tree.write(`${PATHS.state}/agent-key.json`, '{}')
    const found = await verify(tree.root, { isImage: true })
    expect(found.differences.map(({ path }) => path)).toEqual([PATHS.state, PATHS.machineId, PATHS.join])
    expect((await verify(tree.root, { isImage: false })).differences).toEqual([])

    const { identity } = await installIn(tree, { isReset: true })
    expect(identity.map(({ path }) => path)).toEqual([PATHS.join])
    expect(tree.read(PATHS.machineId)).toBe('')
    expect(existsSync(join(tree.root, PATHS.state, 'agent-key.json'))).toBe(false)
  })
})

describe('verify', () => {
  test('reports everything that differs from the install, and changes nothing', async () => {
    using tree = makeSmallTree()
    await installIn(tree)
    tree.write(PATHS.unit, 'changed')
    chmodSync(join(tree.root, PATHS.launcher), 0o700)
    unlinkSync(join(tree.root, PATHS.preset))
    tree.write(PATHS.releaseKeys, 'mine')
    tree.write(`${PATHS.versions}/2.0.0/muster-agent`, 'newer')
    const before = snapshot(tree.outside)
    const report = await verify(tree.root, { isImage: false })
    expect(report.differences.map(({ path, kind }) => `${kind} ${path}`).sort()).toEqual([
      `changed ${PATHS.unit}`,
      `missing ${PATHS.preset}`,
      `mode ${PATHS.launcher}`,
    ])
    expect(report.changedConfig.map(({ path }) => path)).toEqual([PATHS.releaseKeys])
    expect(report.extraVersions).toEqual(['2.0.0'])
    expect(snapshot(tree.outside)).toEqual(before)
    await installIn(tree)
    expect((await verify(tree.root, { isImage: false })).differences).toEqual([])
  })

  test('reports when nothing is installed, as does uninstall', async () => {
    using tree = makeSmallTree()
    await expect(verify(tree.root, { isImage: false })).rejects.toMatchObject({ code: 'not-installed' })
    await expect(uninstall({ root: tree.root, isPurge: true })).rejects.toMatchObject({ code: 'not-installed' })
  })
})

test('the screen console survives later installs that do not request it', async () => {
  using tree = makeSmallTree()
  await installIn(tree, { hasFullScreen: true, settings: settingsOf({ console: 'full-screen' }) })
  expect(await installIn(tree, { settings: {} })).toMatchObject({ changes: [], hasFullScreen: true })
  expect(existsSync(join(tree.root, PATHS.consoleUnit))).toBe(true)
})

test('an agent installed as disabled is not enabled by presets, and is disabled if it was enabled', async () => {
  using tree = makeSmallTree()
  await installIn(tree)
  const link = join(tree.root, PATHS.enabledUnits, 'muster-agent.service')
  expect(readlinkSync(link)).toBe(PATHS.unit)
  expect(tree.read(PATHS.preset)).toContain('\nenable muster-agent.service\n')
  await installIn(tree, { isEnabled: false })
  expect(existsSync(link)).toBe(false)
  expect(tree.read(PATHS.preset)).toContain('\ndisable muster-agent.service\n')
})

test('a folder that is not a Linux root tree is rejected', async () => {
  using tree = makeSmallTree()
  rmSync(join(tree.root, 'etc/os-release'))
  rmSync(join(tree.root, 'usr/lib/os-release'))
  await expect(installIn(tree)).rejects.toMatchObject({ code: 'no-root-tree', hint: expect.stringContaining('--root') })
})

test('SELinux file contexts are added once to both local files, and a relabel is scheduled for the next boot', async () => {
  using tree = makeSmallTree('el')
  expect((await installIn(tree)).labelling).toBe('at-next-start')
  await installIn(tree)
  const local = tree.read('etc/selinux/targeted/contexts/files/file_contexts.local')
  expect(local.match(/^\/usr\/lib\/muster\/muster-agent -- system_u:object_r:bin_t:s0$/gm)).toHaveLength(1)
  expect(local.startsWith('/srv/mine -- system_u:object_r:etc_t:s0\n')).toBe(true)
  expect(tree.read('var/lib/selinux/targeted/active/file_contexts.local')).toContain('/run/muster')
  expect(existsSync(join(tree.root, '.autorelabel'))).toBe(true)
})
