import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { applyText, depsFor } from './apply-fixture.ts'
import { MINIMAL, makeTree, type Node, readTree } from './tree-fixture.ts'

const PLUGINS = '[amiconfig]\nplugins=slurm squid disablesshpasswdauth\n[squid]\ncache_dir=/srv/squid\n'
const SLURM = `${PLUGINS}[slurm]\nmunge_key=0123456789abcdefghij\nhead=192.0.2.1\n`
const SUBS = 'etc/selinux/targeted/contexts/files/file_contexts.subs'
const ENABLED_UNITS = 'etc/systemd/system/multi-user.target.wants'

/** A tree in which the packages are installed: their programs, units and accounts (by UID). */
function installed(release: string, units: readonly string[], accounts: Record<string, number>, more = {}): string {
  const programs = ['munged', 'slurmctld', 'slurmd', 'sbatch', 'squid']
  const lines = (format: (name: string, id: number) => string) =>
    Object.entries(accounts)
      .map(([name, id]) => `${format(name, id)}\n`)
      .join('')
  const nodes: Record<string, Node> = {
    ...MINIMAL,
    'etc/os-release': release,
    'etc/passwd': `${MINIMAL['etc/passwd']}${lines((name, id) => `${name}:x:${id}:${id}::/:/sbin/nologin`)}`,
    'etc/group': `${MINIMAL['etc/group']}${lines((name, id) => `${name}:x:${id}:`)}`,
    'etc/squid/squid.conf': 'http_port 3128\n',
    'etc/ssh/sshd_config': 'Include /etc/ssh/sshd_config.d/*.conf\n',
    ...more,
  }
  for (const name of programs) nodes[`usr/sbin/${name}`] = { text: '', mode: 0o755 }
  for (const name of ['munge', 'slurmctld', 'slurmd', 'squid', ...units])
    nodes[`usr/lib/systemd/system/${name}.service`] = '[Install]\nWantedBy=multi-user.target\n'
  return makeTree(nodes)
}

const almaLinux = (accounts = {}) =>
  installed(
    'ID="almalinux"\nID_LIKE="rhel centos fedora"\nVERSION_ID="9.6"\n',
    ['sshd'],
    { munge: 991, squid: 23, ...accounts },
    { [SUBS]: '' },
  )
const ownerOf = (root: string, path: string) => statSync(join(root, path)).uid
const enabledIn = (root: string) => readdirSync(join(root, ENABLED_UNITS)).sort()

describe('on a tree laid out like', { tags: ['root'] }, () => {
  test("AlmaLinux 9, a head gets the account that EPEL lacks, and squid's cache gets its owner and label", async () => {
    const root = almaLinux()
    await applyText(depsFor(root), `${SLURM}role=head\n`)
    expect(readTree(root, 'etc/passwd')).toMatch(/^slurm:x:64030:64030:[^:]*:\/nonexistent:\/sbin\/nologin$/m)
    expect(existsSync(join(root, 'nonexistent'))).toBe(false)
    const owners = ['var/lib/slurm/slurmctld', 'etc/munge/munge.key', 'srv/squid'].map((path) => ownerOf(root, path))
    expect(owners).toEqual([64030, 991, 23])
    expect(readTree(root, SUBS)).toBe('/srv/squid /var/spool/squid\n')
    expect(enabledIn(root)).toEqual([
      'munge.service',
      'muster-slurm-database.service',
      'slurmctld.service',
      'squid.service',
      'sshd.service',
    ])
  })

  test("AlmaLinux 9, a worker gets its options and spool folder, and an image's own account stays", async () => {
    const root = almaLinux({ slurm: 202 })
    const before = readTree(root, 'etc/passwd')
    await applyText(depsFor(root), `${SLURM}role=worker\n`)
    expect(readTree(root, 'etc/passwd')).toBe(before)
    expect(readTree(root, 'etc/sysconfig/slurmd')).toContain('SLURMD_OPTIONS="-Z')
    expect(existsSync(join(root, 'var/lib/slurm/slurmd'))).toBe(true)
  })

  test('Ubuntu 24.04, its own names are used, and the ports that ufw still blocks are listed', async () => {
    const ufw = { 'etc/ufw/ufw.conf': 'ENABLED=yes\n', 'usr/sbin/ufw': { text: '', mode: 0o755 } }
    const root = installed('ID=ubuntu\nVERSION_ID="24.04"\n', ['ssh'], { munge: 110, proxy: 13, slurm: 64030 }, ufw)
    const { skipped } = await applyText(depsFor(root), `${SLURM}role=worker\n`)
    expect(readTree(root, 'etc/default/slurmd')).toContain('SLURMD_OPTIONS="-Z')
    expect(ownerOf(root, 'srv/squid')).toBe(13)
    expect(enabledIn(root)).toEqual(['munge.service', 'slurmd.service', 'squid.service', 'ssh.service'])
    expect(skipped.filter(({ address }) => address.startsWith('port:'))).toMatchObject(
      ['3128', '6818', '60001-63000'].map((port) => ({ address: `port:${port}` })),
    )
  })
})
