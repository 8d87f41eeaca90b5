import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { describe, expect, test } from 'vitest'
import { hostKeyAlias } from '../../src/cluster/host-key.ts'
import { planText } from '../plugins/plan-text.ts'

const CLUSTER = { cluster: 'lab', name: 'head-0', service: 'head', cloud: 'north' }

test('only the known mirrors are written for jobs', () => {
  const mirrors = { noProxy: ['a', 'b'], conda: 'https://example.org', other: '\nproxy=http://evil.example' }
  expect(planText('[amiconfig]\n', { cluster: { ...CLUSTER, mirrors } }).file('/etc/muster-mirrors')).toBe(
    'conda=https://example.org\nno_proxy=a,b\n',
  )
})

test("a plugin's package brings what it recommends only if the owner names it too", () => {
  const text = '[amiconfig]\nplugins=slurm\n[slurm]\nrole=head\nmunge_key=0123456789abcdef\n'
  const packages = planText(text, { cluster: { ...CLUSTER, packages: ['munge', 'gcc'] } }).of('package')
  expect(packages.filter(({ isMinimal }) => !isMinimal).map(({ name }) => name)).toEqual(['munge', 'gcc'])
})

test('only a large cluster gets higher limits for neighbors, NFS and MUNGE', () => {
  const text = '[amiconfig]\nplugins=slurm\n[slurm]\nrole=head\nmunge_key=0123456789abcdef\n'
  const source = { type: 'folder', path: '/mnt/home' } as const
  const volumes = [{ name: 'home', id: 'home', mount: '/srv/home', sizeGiB: 1, source, isNew: false }]
  const cluster = { ...CLUSTER, volumes, home: { type: 'server', volume: 'home' } } as const
  const [small, large] = [planText(text, { cluster }), planText(text, { cluster: { ...cluster, sizedFor: 2048 } })]
  expect(small.of('sysctl')).toEqual([])
  expect(small.file('/etc/nfs.conf.d/muster.conf')).toContain('threads=32\n')
  expect(large.of('sysctl')[1]).toMatchObject({ key: 'net.ipv4.neigh.default.gc_thresh3', value: '32768' })
  expect(large.file('/etc/nfs.conf.d/muster.conf')).toContain('threads=256\n')
  expect(large.file('/etc/systemd/system/munge.service.d/muster.conf')).toContain('--num-threads=10')
})

test('sshd is told of revoked keys only once their list exists, and only if there are any', () => {
  const [cluster, config] = [{ ...CLUSTER, hostKey: '0'.repeat(64) }, '/etc/ssh/sshd_config.d/09-muster-revoked.conf']
  const fingerprint = `SHA256:${'A'.repeat(43)}`
  const plan = planText('[amiconfig]\n', { cluster: { ...cluster, revokedKeys: [fingerprint] } })
  expect(plan.of('file').map(({ path }) => path.endsWith('revoked_keys') && plan.file(path))).toContain(
    `hash: ${fingerprint}\n`,
  )
  expect(plan.file(config)).toMatch(/^RevokedKeys \S+\.krl\n$/)
  expect(plan.of('file').find(({ path }) => path === config)?.needs).toContain('command:ssh-revoked-keys')
  expect(plan.of('service').flatMap(({ reloadOn }) => reloadOn)).toContain(config)
  expect(planText('[amiconfig]\n', { cluster }).of('file')).not.toContainEqual(
    expect.objectContaining({ path: config }),
  )
})

describe('a user who is no admin', () => {
  const ada = { name: 'ada', uid: 2001, admin: true, keys: [] }
  const max = { name: 'max', uid: 2002, admin: false, keys: [] }
  const SLURM = '[amiconfig]\nplugins=slurm\n[slurm]\nrole=head\nmunge_key=0123456789abcdef\n'
  const CONDOR = '[amiconfig]\nplugins=condor\n[condor]\nrole=head\nsecret=0123456789abcdef\n'
  const plan = (text: string, setup: Partial<MachineSetup>) =>
    planText(text, { cluster: { ...CLUSTER, users: [ada, max], ...setup } })
  const rulesOf = (setup: Partial<MachineSetup>) =>
    plan('[amiconfig]\n', setup).file('/etc/muster-connection-limits.nft')

  test("cannot reach a gateway's sshd, while an admin can", () => {
    const rules = rulesOf({ gateways: [{ address: '192.0.2.1', port: 2222 }] })
    expect(rules).toMatch(/skuid \{ 2001 \} return\n.*skuid \{ 2002 \} goto user/)
    expect(rules).toContain('ip daddr 192.0.2.1 tcp dport 2222 reject')
  })

  test('is limited in his containers, over IPv6, and towards every service', () => {
    const rules = rulesOf({ gateways: [{ address: '192.0.2.1', port: 2222 }] })
    expect(rules).toContain('skuid >= 100000 goto container')
    expect(rules).toContain('ip6 daddr != ::1 tcp dport 22 reject')
    for (const chain of ['user', 'container'])
      expect(rules).toMatch(new RegExp(`chain ${chain} {\\s+jump ssh\\n.*6818 .* drop\\n.*6817, .*2049.* drop`))
    const units = plan('[amiconfig]\n', {}).of('service')
    expect(units.find(({ unit }) => unit === 'muster-connection-limits')?.restartOn).toContain(
      '/etc/muster-connection-limits.nft',
    )
  })

  test('is limited by valid rules on a machine without admins', () => {
    expect(rulesOf({ users: [max] })).toMatch(/priority 0;\n.*skuid \{ 2002 \} goto user/)
  })

  test.each([true, false])("cannot keep the agent's port if the machine is public: %s", (isPublic) => {
    const network = { range: '198.18.0.0/15', port: 51_820, address: '198.18.0.1', ...(isPublic && { isPublic }) }
    const { of, file } = plan('[amiconfig]\n', { network })
    expect(of('file').some(({ path }) => /\d:muster-agent\b/.test(file(path) ?? ''))).toBe(isPublic)
  })

  test('gets no sudo', () => {
    expect(plan('[amiconfig]\n', {}).of('sudo')).toMatchObject([{ user: 'ada' }])
  })

  test("cannot use up the head's logins, which are not limited for those who come from outside", () => {
    const network = { range: '198.18.0.0/15', port: 51_820, address: '198.18.0.1' }
    expect(rulesOf({ sshRelays: ['10.0.0.2'] })).toMatch(/saddr \{ 10.0.0.2 \} return\n +tcp dport 22 .* drop/)
    expect(rulesOf({ network: { ...network, isPublic: true } })).toMatch(/iifname \{ "lo", "muster0" \} tcp dport 22/)
    expect(rulesOf({ network })).not.toMatch(/chain input .*dport 22/s)
    expect(rulesOf({ network })).toMatch(/jump ssh.*"muster0" tcp dport 22 goto machine.*@ssh_rates .* drop/s)
  })

  test('gets a part of the queue', () => {
    const condorLimits = (users: (typeof ada)[]) =>
      plan(CONDOR, { users }).file('/etc/condor/config.d/49-muster-limits')
    expect([condorLimits([ada]), condorLimits([ada, max])]).toEqual(['', expect.stringContaining('MAX_JOBS_PER_OWNER')])
    expect(plan(SLURM, {}).file('/etc/slurm/muster/register-users')).toContain("limited='max'\n")
  })

  test("is known by his uid to Slurm's filter, which limits his jobs' time and their space on the head", () => {
    const { file } = plan(SLURM, { users: [ada, max] })
    expect(file('/etc/slurm/muster/limited-users')).toBe(`${max.uid}\n`)
    const [, onSubmit, onModify] = String(file('/etc/slurm/job_submit.lua')).split(/^function /m)
    expect(onSubmit).toMatch(
      /count_stored\(\).*not check_stored\(job\).*check_user_time\(job, partitions, job.user_id\)/s,
    )
    expect(onModify).toMatch(/count_stored\(\).*check_user_time\(request, partitions, uid\)/s)
  })

  test('is the only reason for a firewall', () => {
    expect(
      plan('[amiconfig]\n', { users: [ada] })
        .of('package')
        .map(({ name }) => name),
    ).not.toContain('nftables')
  })
})

describe('access by ssh', () => {
  const users = [{ name: 'ada', uid: 2001, admin: true, keys: ['ssh-ed25519 AAAA'] }]
  const formerUsers = [{ name: 'eve', uid: 2003 }]
  const cluster = { ...CLUSTER, users, formerUsers, hostKey: '0'.repeat(64), revokedKeys: ['SHA256:A', 'SHA256:B'] }
  const plan = planText('[amiconfig]\n', { cluster })
  const fileAt = (name: string) => plan.of('file').find(({ path }) => path === `/etc/ssh/muster/${name}`)

  test("needs a key of that very user, and opens no account of the image that has the user's name", () => {
    expect(plan.file('/etc/ssh/sshd_config.d/10-muster.conf')).toContain('AuthorizedKeysFile /etc/ssh/muster/keys/%u ')
    for (const resource of [fileAt('keys/ada'), ...plan.of('sudo')]) expect(resource?.needs).toContain('user:ada')
  })

  test.each([true, false])('keeps the host key on the volume, and replaces it on request: %s', (replacesHostKey) => {
    const source = { type: 'folder', path: '/mnt/home' } as const
    const volumes = [{ name: 'home', id: 'home', mount: '/srv/home', sizeGiB: 1, source, isNew: false }]
    const { of, file } = planText('[amiconfig]\n', { cluster: { ...cluster, volumes, replacesHostKey } })
    expect(
      of('command')
        .find(({ name }) => name === 'ssh-host-key')
        ?.argv.at(-1),
    ).toBe(`${replacesHostKey}`)
    expect(file('/etc/ssh/muster/host_key.source')).toBe('/srv/home/state/ssh/host_key\n')
    expect(plan.file('/etc/ssh/muster/host_key.source')).toBe('/etc/ssh/muster/service_key\n')
  })

  test('is not blocked for everybody when one user fails to log in through a relay', () => {
    const network = { range: '198.18.0.0/15', port: 51_820, address: '198.18.0.1' }
    const relayed = planText('[amiconfig]\n', { cluster: { ...cluster, network, sshRelays: ['10.0.0.2'] } })
    const exemptIn = ({ of }: typeof plan) =>
      of('command')
        .find(({ name }) => name === 'ssh-relays')
        ?.argv.slice(4)
    expect([relayed, plan].map(exemptIn)).toEqual([['10.0.0.2', network.range], undefined])
  })

  test("does not reveal the service's key", () => {
    expect(fileAt('service_key')?.mode).toBe(0o600)
  })

  test("replaces users' cluster keys with the cluster's secrets, once the home is there, and on one machine only", () => {
    const home = { type: 'share', share: 'nas:/home' } as const
    const replacing = { ...cluster, home, knownHosts: [], createsHomes: true, replacesHostKey: true }
    const commandOf = (setup: MachineSetup) =>
      planText('[amiconfig]\n', { cluster: setup })
        .of('command')
        .find(({ name }) => name === 'ssh-cluster-keys')
    expect(commandOf(replacing)).toMatchObject({
      rerunOn: ['/etc/ssh/muster/service_key'],
      needs: ['service:muster-home'],
    })
    expect(commandOf({ ...replacing, replacesHostKey: false })).toBeUndefined()
    expect(commandOf({ ...replacing, createsHomes: false })).toBeUndefined()
  })

  test("trusts a service's host key only for that service", () => {
    const knownHosts = [{ service: 'worker', key: 'ssh-ed25519 AAAA' }]
    expect(planText('[amiconfig]\n', { cluster: { ...cluster, knownHosts } }).file('/etc/ssh/muster/known_hosts')).toBe(
      `@cert-authority ${hostKeyAlias('lab', 'worker')} ssh-ed25519 AAAA\n`,
    )
  })

  test.each([
    ['end-access', 'former_users', 'eve 2003\n'],
    ['ssh-revoked-keys', 'revoked_keys', 'hash: SHA256:A\nhash: SHA256:B\n'],
    ['ssh-removed-keys', 'keys', undefined],
  ])('ends through %s whenever %s changes', (command, file, content) => {
    const path = `/etc/ssh/muster/${file}`
    expect(plan.of('command').find(({ name }) => name === command)?.rerunOn).toContain(path)
    expect(plan.file(path)).toBe(content)
  })
})

describe('the shared home', () => {
  const source = { type: 'folder', path: '/mnt/home' } as const
  const volumes = [{ name: 'home', id: 'home', mount: '/srv/home', sizeGiB: 1, source, isNew: false }]
  const network = { range: '198.18.0.0/15', port: 51_820, address: '198.18.0.1' }
  const plan = (setup: Partial<MachineSetup>) => planText('[amiconfig]\n', { cluster: { ...CLUSTER, ...setup } })
  const server = { volumes, home: { type: 'server', volume: 'home' } } as const
  const EXPORTS = '/etc/exports.d/muster.exports'

  test("is served only on the cluster's network, only to a kernel's client, and never as root", () => {
    const { file, of } = plan({ ...server, network })
    const [, path, client, options = ''] = /^(\S+) (\S+)\((.*)\)\n$/.exec(file(EXPORTS) ?? '') ?? []
    expect([path, client]).toEqual(['/srv/home/home', network.range])
    expect(options.split(',')).toEqual(
      expect.arrayContaining(['sync', 'secure', 'root_squash', 'mountpoint=/srv/home']),
    )
    expect(file('/etc/nfs.conf.d/muster.conf')).toMatch(/^host=198.18.0.1$.*^vers3=n$/ms)
    expect(file('/etc/systemd/system/nfs-server.service.d/muster-network.conf')).toMatch(/sport 2049 .* prohibit$/m)
    expect(file('/etc/sysctl.d/60-muster-nfs.conf')).toContain('port_start = 2050')
    expect(of('link').map((link) => link.path)).toContain('/etc/systemd/system/rpcbind.socket')
    expect(of('port')).not.toContainEqual(expect.objectContaining({ port: 2049 }))
  })

  test('is served on a native network only to the machines that the agent lists', () => {
    const { file, of } = plan(server)
    expect([file(EXPORTS), of('link').some(({ path }) => path === EXPORTS)]).toEqual([undefined, true])
  })

  test("is mounted only through the cluster's network, without setuid programs, and loses no writes", () => {
    expect(plan({ home: { type: 'client', service: 'head' }, network }).file('/etc/muster/home.env')).toContain(
      'OPTIONS=vers=4.2,hard,nosuid,nodev\nINTERFACE=muster0\n',
    )
    expect(plan({ home: { type: 'share', share: 'nas:/home' } }).file('/etc/muster/home.env')).toContain(
      'OPTIONS=hard,nosuid,nodev\n',
    )
  })

  test("has a scratch folder whose cleanup spares volumes, recent files and runs' results", () => {
    const { file, of } = plan(server)
    expect(of('directory').find(({ path }) => path === '/scratch')?.mode).toBe(0o1777)
    expect(file('/etc/muster/scratch.conf')).toMatch(/^e \/scratch - - - 30d$.*^x \/scratch\/\*\/muster-runs-\*$/ms)
    expect(file('/etc/systemd/system/systemd-tmpfiles-clean.service.d/muster-scratch.conf')).toContain(
      'test -L /scratch || { mountpoint -q /scratch && ! test /scratch -ef /var/lib/muster-local/scratch; } || systemd-tmpfiles',
    )
  })

  test("is on the volume, which is mounted before the users' homes are moved there", () => {
    const { of } = plan(server)
    expect(of('volume').find(({ path }) => path === '/home')?.source).toEqual({
      type: 'folder',
      path: '/srv/home/home',
    })
    const move = of('command').find(({ name }) => name === 'local-homes')
    expect([move?.argv[4], move?.needs]).toEqual(['/srv/home/home', ['path:/srv/home/home']])
  })

  test("of another service's volume is that volume's home folder, and gets none of this machine's homes", () => {
    const { of } = plan({ ...server, volumes: volumes.map((volume) => ({ ...volume, isShared: true })) })
    expect(of('volume').find(({ path }) => path === '/home')?.source).toEqual({
      type: 'folder',
      path: '/mnt/home/home',
    })
    expect(of('command').find(({ name }) => name === 'local-homes')?.argv[4]).toBe('')
  })

  test('on a disk has quotas for users, and a reserve for the daemons', () => {
    const users = [{ name: 'max', uid: 2002, admin: false, keys: [] }]
    const disk = { type: 'device', serial: 'home' } as const
    const { of } = plan({ ...server, users, volumes: volumes.map((volume) => ({ ...volume, source: disk })) })
    expect(of('package').map(({ name }) => name)).toContain('quota')
    expect(of('user').map(({ name }) => name)).toEqual(expect.arrayContaining(['slurm', 'condor']))
  })

  test("is served only once the cluster's network is up, so that clients keep their locks", () => {
    const { of, file } = plan({ ...server, network })
    expect(of('file').map(({ path }) => file(path))).toContainEqual(expect.stringMatching(/until ip .* 198.18.0.1\//))
  })

  test.each([
    [{ type: 'client', service: 'head' }, true],
    [{ type: 'share', share: 'nas:/home' }, false],
  ] as const)('%j hides no local home, and is unmounted at shutdown', (home, isClient) => {
    const { of, file } = plan({ home })
    expect(of('service').find(({ unit }) => unit === 'muster-home')?.needs).toContain('command:local-homes')
    const unit = file('/etc/systemd/system/muster-home.service')
    expect(unit).toContain('umount')
    for (const text of [unit, file('/etc/systemd/system/home.mount.d/muster.conf')])
      expect((text ?? '').includes('After=muster-agent.service')).toBe(isClient)
    expect(of('link').some(({ path }) => path.endsWith('/rpcbind.socket'))).toBe(isClient)
    expect(file('/etc/muster/home.env')).toContain('INTERFACE=\n')
  })

  test('that the site has mounted is neither moved, mounted nor unmounted', () => {
    const { of, file } = plan({ home: { type: 'mounted' } })
    expect(of('command').map(({ name }) => name)).not.toContain('local-homes')
    expect(of('service').find(({ unit }) => unit === 'muster-home')?.needs ?? []).toEqual([])
    expect(file('/etc/muster/home.env')).toContain('OPTIONS=\n')
    expect(file('/etc/systemd/system/muster-home.service')).not.toContain('umount')
  })

  test.each([true, false])("gets users' homes and their common folder only from one machine: %s", (createsHomes) => {
    const users = [{ name: 'ada', uid: 2001, admin: true, keys: [] }]
    const { of } = plan({ ...server, users, createsHomes })
    const ada = of('user').find(({ name }) => name === 'ada')
    expect(ada?.clusterHome).toBe(createsHomes ? 'create' : 'check')
    expect(of('command').some(({ argv }) => argv.join().includes('setfacl -d'))).toBe(createsHomes)
    expect(of('group').map(({ name }) => name)).toContain(ada?.groups[0])
    expect(of('package').map(({ name }) => name)).toContain('sudo')
  })
})

describe('shares', () => {
  const mounts = [
    { path: '/data', share: 'nas:/export', readOnly: true },
    { path: '/project', share: 'a:6789,b:6789:/volumes/x', cephUser: 'lab', key: 'AQBsecret==' },
  ]

  test('are mounted without setuid programs, and only root can read a key', () => {
    const plan = planText('[amiconfig]\n', { cluster: { ...CLUSTER, mounts } })
    expect(plan.of('mount').map(({ type, options }) => `${type} ${options}`)).toEqual([
      'nfs ro,nosuid,nodev,nofail,_netdev,hard,retry=0',
      'ceph rw,nosuid,nodev,nofail,_netdev,recover_session=clean,name=lab,secretfile=/etc/muster/ceph-keys/project.key',
    ])
    expect(plan.of('file').find(({ path }) => path.endsWith('/project.key'))?.mode).toBe(0o600)
    expect(JSON.stringify(plan.resources)).not.toContain('AQBsecret')
  })

  test.each([
    ['slurm', 'slurmd', 'role=worker\nhead=10.0.0.1\nmunge_key=0123456789abcdef0123456789abcdef'],
    ['condor', 'condor', 'role=worker\nhead=10.0.0.1\nsecret=0123456789abcdef'],
  ])('keep a %s worker from starting until they are mounted', (plugin, unit, options) => {
    const plan = planText(`[amiconfig]\nplugins=${plugin}\n[${plugin}]\n${options}\n`, {
      cluster: { ...CLUSTER, mounts },
      os: { id: 'debian', version: '13', name: 'Debian 13' },
    })
    const service = plan.of('service').find((one) => one.unit === unit)
    expect(service?.needs).toEqual(expect.arrayContaining(['mount:/data', 'mount:/project']))
    expect(plan.file(`/etc/systemd/system/${unit}.service.d/muster-mounts.conf`)).toContain('--mountpoint /project')
  })

  test('and a home on NFS install their client once', () => {
    const cluster = { ...CLUSTER, mounts, home: { type: 'client', service: 'head' } } as const
    const { of, diagnostics } = planText('[amiconfig]\n', { cluster })
    expect([diagnostics, of('package').filter(({ providedBy }) => providedBy === 'mount.nfs').length]).toEqual([[], 1])
  })
})
