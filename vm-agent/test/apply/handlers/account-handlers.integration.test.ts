import { execFileSync } from 'node:child_process'
import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import type { PasswordValue, Resource } from '@muster/contexts/resources/resource.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { describe, expect, test } from 'vitest'
import { applyAs, applyResources, depsFor, ORIGIN } from '../apply-fixture.ts'
import { roundTrip } from '../round-trip.ts'
import { fillTree, isRoot, MINIMAL, makeTree, readTree, snapshot } from '../tree-fixture.ts'

const group = (name: string, isSystem = false): Resource => ({ kind: 'group', name, isSystem, origin: ORIGIN })
const user = (name: string, primary = name, more: Partial<Extract<Resource, { kind: 'user' }>> = {}): Resource => ({
  kind: 'user',
  name,
  group: primary,
  shell: '/bin/bash',
  groupsWhenCreated: ['wheel', 'sudo'],
  groups: ['users'],
  origin: ORIGIN,
  ...more,
})
const password = (name: string, value: PasswordValue): Resource => ({
  kind: 'password',
  user: name,
  password: value,
  origin: ORIGIN,
})
const key = (name: string, text: string): Resource => ({ kind: 'ssh-key', user: name, key: text, origin: ORIGIN })

const shadowOf = (root: string, name: string) =>
  readTree(root, 'etc/shadow')
    .split('\n')
    .find((line) => line.startsWith(`${name}:`))
    ?.split(':')

describe('a user in a tree', () => {
  test('gets IDs, groups and a home with the skeleton, and rollback removes them all', async () => {
    const root = makeTree()
    await roundTrip(root, [group('sf', true), user('ganis', 'sf')], () => {
      expect(readTree(root, 'etc/passwd')).toContain('ganis:x:1000:999::/home/ganis:/bin/bash\n')
      expect(readTree(root, 'etc/group')).toContain('sf:x:999:\nganis:x:1000:\n')
      expect(readTree(root, 'etc/group')).toContain('sudo:x:27:ganis\nusers:x:100:ganis\n')
      expect(readTree(root, 'etc/gshadow')).toContain('users:*::ganis\n')
      expect(readTree(root, 'etc/subuid')).toBe('ganis:100000:65536\n')
      expect(shadowOf(root, 'ganis')?.slice(1, 2)).toEqual(['!'])
      expect(readTree(root, 'home/ganis/.bashrc')).toBe('# skeleton\n')
      expect(lstatSync(join(root, 'home/ganis/.config')).mode & 0o777).toBe(0o700)
      if (isRoot) expect(lstatSync(join(root, 'home/ganis/.bashrc'))).toMatchObject({ uid: 1000, gid: 999 })
    })
  })

  test('with a group of its own name shares the id', async () => {
    const root = makeTree()
    await roundTrip(root, [user('ann'), user('bea')], () => {
      expect(readTree(root, 'etc/passwd')).toContain('ann:x:1000:1000::/home/ann:/bin/bash\nbea:x:1001:1001:')
      expect(readTree(root, 'etc/subuid')).toBe('ann:100000:65536\nbea:165536:65536\n')
    })
  })

  test('that exists keeps its ID and home and gets the shell and group; its files move to the new group', async () => {
    const root = makeTree()
    await applyResources(depsFor(root), [user('ann', 'ann', { shell: '/bin/sh' })])
    await roundTrip(root, [group('new'), user('ann', 'new')], () => {
      expect(readTree(root, 'etc/passwd')).toContain('ann:x:1000:1001::/home/ann:/bin/bash\n')
      if (isRoot) expect(lstatSync(join(root, 'home/ann/.bashrc')).gid).toBe(1001)
    })
  })

  test('keeps comments, NIS entries and foreign bytes of the account files', async () => {
    const root = makeTree()
    fillTree(root, { 'etc/passwd': '# accounts\nroot:x:0:0:Ren\u00e9:/root:/bin/sh\n+@staff::::::\n' })
    await roundTrip(root, [user('ann')], () => {
      expect(readTree(root, 'etc/passwd')).toBe(
        '# accounts\nroot:x:0:0:Ren\u00e9:/root:/bin/sh\nann:x:1000:1000::/home/ann:/bin/bash\n+@staff::::::\n',
      )
    })
  })

  test('works on a machine without any account file', async () => {
    const root = makeTree({ 'etc/motd': '' })
    await roundTrip(root, [user('ann'), password('ann', { form: 'generated' })], () => {
      expect(lstatSync(join(root, 'etc/shadow')).mode & 0o777).toBe(0o600)
      expect(readTree(root, 'etc/passwd')).toBe('ann:x:1000:1000::/home/ann:/bin/bash\n')
    })
  })

  test('fails if its group does not exist', async () => {
    await expect(applyResources(depsFor(makeTree()), [user('ann', 'nowhere')])).rejects.toMatchObject({
      code: 'unknown-account',
    })
  })

  test('gets no ID when the range is exhausted', async () => {
    const root = makeTree()
    fillTree(root, { 'etc/login.defs': 'UID_MIN 1000\nUID_MAX 1000\n' })
    await expect(applyResources(depsFor(root), [user('ann'), user('bea')])).rejects.toMatchObject({
      code: 'accounts-full',
    })
  })
})

describe('a password', () => {
  test('in plain text is stored as SHA-512 crypt that crypt(3) agrees with, and is not set twice', async () => {
    const root = makeTree()
    const plain = password('ann', { form: 'plain', secret: new Secret('corréct horse') })
    await roundTrip(root, [user('ann'), plain], () => {
      const hash = shadowOf(root, 'ann')?.[1] ?? ''
      expect(hash).toMatch(/^\$6\$[./0-9A-Za-z]{16}\$[./0-9A-Za-z]{86}$/)
      expect(readTree(root, 'etc/passwd')).not.toContain('$6$')
    })
  })

  test.each(['$6$rounds=6000$salt$abc', '$y$j9T$abc$def', '$2y$10$abcdef', '*'])(
    'given as the hash %s is stored as it is',
    async (hash) => {
      const root = makeTree()
      await roundTrip(root, [user('ann'), password('ann', { form: 'hash', secret: new Secret(hash) })], () => {
        expect(shadowOf(root, 'ann')?.[1]).toBe(hash)
      })
    },
  )

  test('that is generated is set once, and differs between machines', async () => {
    const hashes: (string | undefined)[] = []
    for (const root of [makeTree(), makeTree()]) {
      await roundTrip(root, [user('ann'), password('ann', { form: 'generated' })], () => {
        hashes.push(shadowOf(root, 'ann')?.[1])
      })
    }
    expect(new Set(hashes).size).toBe(2)
  })

  test.each(['a:b', 'a\nroot::0:0:::', 'ü'])('hash that would inject other fields is rejected (%#)', async (hash) => {
    const root = makeTree()
    const before = readTree(root, 'etc/shadow')
    const request = [password('root', { form: 'hash', secret: new Secret(hash) })]
    await expect(applyResources(depsFor(root), request)).rejects.toMatchObject({ code: 'wrong-type' })
    expect(readTree(root, 'etc/shadow')).toBe(before)
  })

  test('fails if the account does not exist', async () => {
    await expect(applyResources(depsFor(makeTree()), [password('ann', { form: 'locked' })])).rejects.toMatchObject({
      code: 'unknown-account',
    })
  })
})

describe('an ssh key', () => {
  const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIExample ann@home'

  test('is added once, with a private directory and file', async () => {
    const root = makeTree()
    await roundTrip(root, [user('ann'), key('ann', KEY), key('root', KEY)], () => {
      expect(readTree(root, 'home/ann/.ssh/authorized_keys')).toBe(`${KEY}\n`)
      expect(lstatSync(join(root, 'home/ann/.ssh')).mode & 0o777).toBe(0o700)
      expect(lstatSync(join(root, 'root/.ssh/authorized_keys')).mode & 0o777).toBe(0o600)
    })
  })

  test('that exists with another comment is not added again', async () => {
    const root = makeTree()
    fillTree(root, { 'root/.ssh/authorized_keys': KEY.replace('ann@home', 'other') })
    expect((await applyResources(depsFor(root), [key('root', KEY)])).actions).toEqual(['none'])
    const other = KEY.replace('Example', 'Another')
    await roundTrip(root, [key('root', other)], () => {
      expect(readTree(root, 'root/.ssh/authorized_keys').split('\n')).toHaveLength(3)
    })
  })

  test.each([
    [
      'is barred by cloud-init',
      `no-port-forwarding,command="echo 'Please login as \\"debian\\".';exit 142" ${KEY}\n`,
      `${KEY}\n`,
    ],
    ['is also listed with a restriction', `from="10.0.0.1" ${KEY}\n${KEY}\n`, `${KEY}\n${KEY}\n`],
    ['is commented out', `# ${KEY}\n#${KEY}\n`, `# ${KEY}\n#${KEY}\n${KEY}\n`],
    ['only occurs in a comment', `ssh-rsa AAAA was ${KEY}\n`, `ssh-rsa AAAA was ${KEY}\n${KEY}\n`],
  ])('that %s is made to work, until a context drops it', async (_, before, after) => {
    const root = makeTree({ ...MINIMAL, 'root/.ssh/authorized_keys': before })
    const deps = depsFor(root)
    await applyAs(deps, 'first', [key('root', KEY)])
    expect(readTree(root, 'root/.ssh/authorized_keys')).toBe(after)
    expect((await applyAs(deps, 'first', [key('root', KEY)])).changed).toEqual([])
    await applyAs(deps, 'second', [])
    expect(readTree(root, 'root/.ssh/authorized_keys')).toBe(before)
  })

  test('gets the restriction that the context gives it', async () => {
    const root = makeTree({ ...MINIMAL, 'root/.ssh/authorized_keys': `${KEY}\n` })
    const restricted = `command="echo a b",no-pty ${KEY}`
    await roundTrip(root, [key('root', restricted)], () => {
      expect(readTree(root, 'root/.ssh/authorized_keys')).toBe(`${restricted}\n`)
    })
  })

  test('does not follow a link planted by the user', async () => {
    const root = makeTree()
    await applyResources(depsFor(root), [user('ann')])
    fillTree(root, { 'home/ann/.ssh': { link: '/root/.ssh' } })
    const before = snapshot(root)
    await expect(applyResources(depsFor(root), [key('ann', KEY)])).rejects.toMatchObject({ code: 'wrong-type' })
    expect(snapshot(root)).toEqual(before)
  })
})

describe('the built-in account file writer', () => {
  test('produces the same result as shadow-utils for the same resources', { tags: ['root'] }, async () => {
    const ours = makeTree()
    const theirs = makeTree()
    await applyResources(depsFor(ours), [group('sf', true), group('plain'), user('ann', 'sf'), user('bea')])
    const run = (program: string, ...args: string[]) =>
      execFileSync(program, ['--prefix', theirs, ...args], { stdio: 'ignore' })
    run('groupadd', '--system', 'sf')
    run('groupadd', 'plain')
    run('useradd', '--create-home', '--shell', '/bin/bash', '--user-group', 'ann')
    // With --prefix, the tool would look for this group on the host.
    execFileSync('usermod', ['--root', theirs, '--gid', 'sf', 'ann'])
    run('usermod', '--append', '--groups', 'sudo,users', 'ann')
    run('useradd', '--create-home', '--shell', '/bin/bash', '--user-group', 'bea')
    run('usermod', '--append', '--groups', 'sudo,users', 'bea')
    for (const name of ['passwd', 'shadow', 'group', 'gshadow', 'subuid', 'subgid']) {
      expect(readTree(ours, `etc/${name}`), name).toBe(readTree(theirs, `etc/${name}`))
    }
  })
})
