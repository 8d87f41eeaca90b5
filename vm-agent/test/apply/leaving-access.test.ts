import { existsSync } from 'node:fs'
import type { Resource } from '@muster/contexts/resources/resource.ts'
import { describe, expect, test } from 'vitest'
import { readOptionalText } from '../../src/apply/filesystem/read-text.ts'
import { applyAs, depsFor, ORIGIN, previewResources } from './apply-fixture.ts'
import { fillTree, MINIMAL, makeTree, type Node, readTree, snapshot } from './tree-fixture.ts'

const MAIN = '/etc/ssh/sshd_config'
const OWN = '/etc/ssh/sshd_config.d/10-lab.conf'
const KEPT = '/etc/ssh/sshd_config.d/00-00-muster-kept.conf'
const INCLUDE = 'Include /etc/ssh/sshd_config.d/*.conf\n'
const PAM = '/etc/pam.d/sshd'
const SFTP_ONLY = 'Match Group sftp\nChrootDirectory /srv/%u\nForceCommand internal-sftp\nAllowTcpForwarding no'
const EXEMPT_ROOT = 'Match User root\nForceCommand none\nMatch User *\nForceCommand /bin/false'
const LIVE = { isLive: true }
const ROOT_KEYS = 'root/.ssh/authorized_keys'
const OWNER = { [ROOT_KEYS]: 'ssh-ed25519 AAAAowner\n' }

const file = (path: string, text: string): Resource => {
  return { kind: 'file', path, content: new TextEncoder().encode(text), mode: 0o644, owner: {}, origin: ORIGIN }
}
const admin = (name: string): Resource[] => [
  { kind: 'user', name, groups: [], groupsWhenCreated: [], whenMissing: 'create', origin: ORIGIN },
  { kind: 'ssh-key', user: name, key: `ssh-ed25519 AAAA${name}`, origin: ORIGIN },
  { kind: 'sudo', user: name, rules: ['ALL=(ALL) NOPASSWD:ALL'], origin: ORIGIN },
]
const settingsIn = (text = '') => text.match(/^\w.*/gm) ?? []

/** A machine with the context `lab`. Its accounts are only left in dry runs, since a live system calls usermod. */
async function start(resources: readonly Resource[], files: Readonly<Record<string, Node>> = {}) {
  const deps = depsFor(makeTree({ ...MINIMAL, [MAIN.slice(1)]: INCLUDE, ...files }))
  await applyAs(deps, 'lab', resources)
  async function preview(next: readonly Resource[] = [], contextKey = 'other') {
    const { tree, changes, warnings } = await previewResources(deps, next, { ...LIVE, contextKey })
    return {
      read: (path: string) => readOptionalText(tree, path),
      removed: changes.filter(({ action }) => action === 'remove').map(({ address }) => address),
      messages: warnings.map(({ message }) => message).join('\n'),
    }
  }
  return { deps, preview }
}

describe('leaving a context', { tags: ['root'] }, () => {
  test.each([
    ['', 'PasswordAuthentication no\nPort 2222\nX11Forwarding yes', ['PasswordAuthentication no']],
    ['PermitRootLogin yes', 'permitrootlogin=without-password', ['permitrootlogin without-password']],
    ['AllowTcpForwarding no', 'AllowTcpForwarding local', []],
    ['PasswordAuthentication no', 'PasswordAuthentication yes\nPermitRootLogin yes\nStrictModes no', []],
    ['', 'MaxAuthTries 3\nMaxSessions 50\nLoginGraceTime 5m', ['MaxAuthTries 3']],
    ['', 'Ciphers aes256-ctr\nMACs +hmac-md5\nTrustedUserCAKeys /etc/ca', ['Ciphers aes256-ctr']],
    ['', 'AllowUsers root\nAllowUsers ada\nDenyUsers eve', ['AllowUsers root ada', 'DenyUsers eve']],
    ['AllowUsers root', 'AllowUsers ada', []],
  ])('on a machine with %j keeps of %j only %j', async (original, text, kept) => {
    const { preview } = await start([file(OWN, text)], { ...OWNER, [MAIN.slice(1)]: INCLUDE + original })
    const { read, messages } = await preview()
    expect([await read(OWN), settingsIn(await read(KEPT))]).toEqual([undefined, kept])
    for (const line of kept) expect(messages).toContain(line)
  })

  test('keeps the only key, together with the setting that names its file', async () => {
    const [keys, setting] = [
      file('/etc/ssh/keys/ada', 'ssh-ed25519 AAAAada'),
      file(OWN, 'AuthorizedKeysFile /etc/ssh/keys/%u'),
    ]
    const account = admin('ada').filter(({ kind }) => kind !== 'ssh-key')
    for (const files of [
      [keys, setting],
      [setting, keys],
    ])
      expect((await (await start([...files, ...account])).preview()).removed).toEqual([])
  })

  test.each([
    [SFTP_ONLY, SFTP_ONLY],
    [
      'Match Address *,!10.0.0.0/8\nPermitRootLogin no\nBanner /etc/issue',
      'Match Address *,!10.0.0.0/8\nPermitRootLogin no',
    ],
    ['Match User *,!root\nForceCommand echo "no # shell"', 'Match User *,!root\nForceCommand echo "no # shell"'],
    [
      'MaxAuthTries 2\nMatch Address 10.0.0.0/8\nMaxAuthTries 4\nX11Forwarding yes',
      'MaxAuthTries 2\nMatch Address 10.0.0.0/8\nMaxAuthTries 4',
    ],
    [
      'Match Address 10.0.0.0/8\nMaxAuthTries 9\nPermitTTY yes\nMatch User eve\nPubkeyAuthentication no',
      'Match User eve\nPubkeyAuthentication no',
    ],
    [EXEMPT_ROOT, EXEMPT_ROOT],
  ])('keeps of the blocks in %j only the restrictions', async (text, kept) => {
    const { read, messages } = await (await start([file(OWN, text)], OWNER)).preview()
    expect(settingsIn(await read(KEPT)).join('\n')).toBe(kept + (kept.includes('Match') ? '\nMatch all' : ''))
    expect(messages).toContain(/^\w+/.exec(kept.split('\n').at(-1) ?? '')?.[0])
    expect(messages).not.toContain('shell')
  })

  test.each([
    ['Match User root\nPermitRootLogin no', true],
    ['Match Group root\nForceCommand /bin/false', true],
    ['Match Address 0.0.0.0/0\nAllowUsers ada', true],
    ['Match Address *,!10.0.0.0/8\nDenyUsers *', false],
    ['Match Group *,!root\nPermitTTY no', false],
  ])('keeps %j, and with it the only administrator who gets past it: %s', async (text, isKept) => {
    const { read, removed } = await (await start([file(OWN, text), ...admin('ada')], OWNER)).preview()
    expect([await read(KEPT), removed.includes('user:ada')]).toEqual([expect.stringContaining(text), !isKept])
  })

  test('keeps blocks at the end of the main file, through updates, and returning restores it', async () => {
    const lab = [file(MAIN, `MaxAuthTries 3\n${SFTP_ONLY}\n`)]
    const { deps } = await start(lab, { ...OWNER, [MAIN.slice(1)]: 'MaxAuthTries 9\n' })
    const before = snapshot(deps.root)
    for (const _ of ['switch', 'update']) await applyAs(deps, 'other', [], LIVE)
    expect(settingsIn(readTree(deps.root, MAIN)).join('\n')).toBe(
      `MaxAuthTries 3\nMaxAuthTries 9\n${SFTP_ONLY}\nMatch all`,
    )
    await applyAs(deps, 'lab', lab, LIVE)
    expect(snapshot(deps.root)).toEqual(before)
  })

  test.each([
    ['pam_google_authenticator.so', '/root/.google_authenticator', true],
    ['pam_oath.so usersfile=/etc/users.oath', '/etc/users.oath', true],
    ['pam_google_authenticator.so', '/etc/unrelated', false],
    ['pam_duo.so', '/etc/duo/pam_duo.conf', false],
  ])('keeps the second factor %s with %s as a whole, or else lifts only that: %s', async (module, secret, stays) => {
    const methods = ['AuthenticationMethods publickey,keyboard-interactive', 'KbdInteractiveAuthentication yes']
    const settings = file(OWN, ['PasswordAuthentication no', ...methods].join('\n'))
    const lab = [settings, file(PAM, `auth required ${module}\n`), file(secret, 'HOTP root - 00')]
    const { deps } = await start(lab, { ...OWNER, [MAIN.slice(1)]: `${INCLUDE}KbdInteractiveAuthentication no\n` })
    expect((await applyAs(deps, 'other', [], LIVE)).changed.includes('update ssh:logins')).toBe(!stays)
    expect((await applyAs(deps, 'other', [], LIVE)).changed).toEqual([])
    expect(settingsIn(readTree(deps.root, KEPT))).toEqual(['PasswordAuthentication no', ...(stays ? methods : [])])
    expect([PAM, secret].map((path) => existsSync(deps.root + path))).toEqual([stays, stays])
  })

  test("keeps a block that overrides one of the machine's own", async () => {
    const own = `${INCLUDE}PasswordAuthentication no\nMatch Address 10.0.0.0/8\nPasswordAuthentication yes`
    const ban = 'Match User eve\nPasswordAuthentication no'
    const { read } = await (await start([file(OWN, ban)], { ...OWNER, [MAIN.slice(1)]: own })).preview()
    expect(await read(KEPT)).toContain(ban)
  })

  test.each([
    ['/root/.google_authenticator', ['PasswordAuthentication no', 'KbdInteractiveAuthentication yes']],
    ['/etc/unrelated', []],
  ])('keeps a password with a code only if the owner has enrolled, with %s', async (secret, kept) => {
    const pam = 'auth required pam_unix.so\n'
    const lab = [
      file(OWN, 'PasswordAuthentication no\nKbdInteractiveAuthentication yes'),
      file(PAM, `${pam}auth required pam_google_authenticator.so\n`),
    ]
    const own = `${INCLUDE}PermitRootLogin yes\nKbdInteractiveAuthentication no\n`
    const files = {
      [MAIN.slice(1)]: own,
      [PAM.slice(1)]: pam,
      [secret.slice(1)]: 'secret',
      'etc/shadow': 'root:$6$s$own:1::::::\n',
    }
    const { read } = await (await start(lab, files)).preview()
    expect([settingsIn(await read(KEPT)), (await read(PAM)) === pam]).toEqual([kept, kept.length === 0])
  })

  test.each([
    ['DenyGroups jail', 'jail', true],
    ['Match Group ja*\nForceCommand /bin/false', 'jail', true],
    ['Match Group sudo\nForceCommand /bin/false', 'sudo', false],
  ])('with %j keeps an existing account in the group %s: %s', async (text, group, stays) => {
    const accounts = {
      'etc/passwd': 'root:x:0:0::/root:/bin/bash\nsam:x:1000:1000::/home/sam:/bin/bash\n',
      'etc/group': 'root:x:0:\nsudo:x:27:\nsam:x:1000:\njail:x:1001:\n',
      'etc/shadow': 'root:*:1::::::\nsam:*:1::::::\n',
    }
    const sam: Resource = {
      kind: 'user',
      name: 'sam',
      groups: [group],
      groupsWhenCreated: [],
      whenMissing: 'create',
      origin: ORIGIN,
    }
    const { read } = await (await start([file(OWN, text), sam], { ...OWNER, ...accounts })).preview()
    expect((await read('/etc/group'))?.includes(':sam')).toBe(stays)
  })

  test("recognizes a second factor in PAM's syntax with brackets", async () => {
    const lab = [file(PAM, 'auth [success=ok default=die] pam_oath.so\n')]
    expect(await (await (await start(lab, OWNER)).preview()).read(PAM)).toContain('pam_oath')
  })

  test('lets the next context turn off a method that a kept second factor requires', async () => {
    const files = { ...OWNER, 'etc/shadow': 'root:$6$s$own:1::::::\n' }
    const { preview } = await start([file(OWN, 'AuthenticationMethods publickey,password')], files)
    expect(settingsIn(await (await preview()).read(KEPT))).toContain('PasswordAuthentication yes')
    expect(settingsIn(await (await preview([file(OWN, 'PasswordAuthentication no')])).read(KEPT))).toEqual([])
  })

  test("lets the next context's administrator past a kept list of groups", async () => {
    const { preview } = await start([file(OWN, 'AllowGroups ada'), ...admin('ada')])
    const { read, removed } = await preview(admin('bob'))
    expect([settingsIn(await read(KEPT)), removed]).toEqual([
      ['AllowGroups ada bob'],
      expect.arrayContaining(['user:ada']),
    ])
  })

  test('keeps hardening in the main file if sshd reads no drop-ins, and returning restores the files', async () => {
    const lab = [file(MAIN, 'PasswordAuthentication no\nPort 2222\n')]
    const { deps } = await start(lab, { [MAIN.slice(1)]: 'PasswordAuthentication yes\n' })
    const before = snapshot(deps.root)
    await applyAs(deps, 'other', [], LIVE)
    expect(settingsIn(readTree(deps.root, MAIN))).toEqual(['PasswordAuthentication no', 'PasswordAuthentication yes'])
    await applyAs(deps, 'lab', lab, LIVE)
    expect(snapshot(deps.root)).toEqual(before)
  })

  test('lets the next context override a kept setting until that leaves too', async () => {
    const { deps } = await start([file(OWN, 'PasswordAuthentication no\nMaxAuthTries 3\n')])
    const keptWith = async (name: string, ...resources: Resource[]) => {
      await applyAs(deps, name, resources, LIVE)
      return settingsIn(readTree(deps.root, KEPT)).toSorted()
    }
    const course = file(OWN, 'PasswordAuthentication yes\n')
    for (const _ of ['switch', 'update']) expect(await keptWith('course', course)).toEqual(['MaxAuthTries 3'])
    expect(await keptWith('other')).toEqual(['MaxAuthTries 3', 'PasswordAuthentication no'])
  })

  test.each([
    ['/etc/sysctl.d/lab.conf', 'kernel.kptr_restrict = 2', true],
    ['/etc/sysctl.d/lab.conf', 'kernel.kptr_restrict = 0\nnet.ipv4.ip_forward = 1', false],
    ['/etc/modprobe.d/lab.conf', 'install usb-storage /bin/false', true],
    ['/etc/security/pwquality.conf', 'minlen = 14', true],
    ['/etc/pam.d/login', 'auth required pam_faillock.so preauth', true],
    ['/etc/pam.d/su', 'auth required pam_faillock.so\nauth sufficient pam_permit.so', false],
  ])('keeps %s with %j: %s', async (path, text, stays) => {
    const { preview } = await start([file(path, text)], { 'etc/pam.d/su': 'auth required pam_faillock.so\n' })
    expect((await (await preview()).read(path)) === text).toBe(stays)
  })

  test.each([
    ['there is no other', '', {}],
    ['AllowUsers excludes the other', 'AllowUsers ada', OWNER],
    ['root may not log in', 'PermitRootLogin no', OWNER],
    ["cloud-init has disabled root's key", '', { [ROOT_KEYS]: 'command="echo no" ssh-ed25519 AAAAowner\n' }],
    ['the other has only a password', 'PasswordAuthentication no', { 'etc/shadow': 'root:$6$s$own:1::::::\n' }],
  ])('keeps an administrator, and nobody else, if %s', async (_, settings, files) => {
    const { preview } = await start([...admin('ada'), ...admin('eve').slice(0, 2), file(OWN, settings)], files)
    const { removed, messages } = await preview()
    expect(removed.filter((address) => address.includes('ada'))).toEqual([])
    expect(removed).toContain('user:eve')
    expect(messages).toContain('nobody but ada could administer')
  })

  test.each([
    ['the machine has another', OWNER, [], 'other'],
    ['the next context brings another', {}, admin('bob'), 'other'],
    ['it is an update', {}, [], 'lab'],
  ])('withdraws an administrator if %s', async (_, files, next, contextKey) => {
    const { preview } = await start([...admin('ada'), file(OWN, 'AllowUsers root ada')], files)
    expect((await preview(next, contextKey)).removed).toEqual(expect.arrayContaining(['user:ada', 'sudo:ada']))
  })

  test('lifts a restriction that has shut out every administrator, and says so', async () => {
    const { deps } = await start([file(OWN, 'AllowUsers rot\nMaxAuthTries 3\n')], OWNER)
    expect((await applyAs(deps, 'other', [], LIVE)).changed).toContain('update ssh:logins')
    expect(settingsIn(readTree(deps.root, KEPT))).toEqual(['MaxAuthTries 3'])
  })

  test('keeps the only key and what it needs through updates, until there is another', async () => {
    const lab = [file(`/${ROOT_KEYS}`, 'ssh-ed25519 AAAAlab\n'), file(OWN, 'PermitRootLogin yes\n')]
    const { deps, preview } = await start(lab, { [MAIN.slice(1)]: `${INCLUDE}PermitRootLogin no\n` })
    for (const _ of ['switch', 'update']) expect((await applyAs(deps, 'other', [], LIVE)).changed).toEqual([])
    expect((await preview(admin('bob'))).removed.toSorted()).toEqual([`path:${OWN}`, `path:/${ROOT_KEYS}`])
  })

  test("keeps root's password locked, unless nobody could administer the machine", async () => {
    const lock: Resource = { kind: 'password', user: 'root', password: { form: 'locked' }, origin: ORIGIN }
    const { deps, preview } = await start([lock], { 'etc/shadow': 'root:$6$s$own:1::::::\n' })
    expect((await preview()).removed).toEqual(['password:root'])
    fillTree(deps.root, OWNER)
    expect(await preview()).toMatchObject({ removed: [], messages: expect.stringContaining('stays locked') })
  })
})
