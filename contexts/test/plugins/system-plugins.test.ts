import { describe, expect, it } from 'vitest'
import { applyTextEdits } from '../../src/resources/text-edit-apply.ts'
import { FACTS } from '../example-facts.ts'
import { planText } from './plan-text.ts'

const ED25519 = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG0Bd3Bn4oL6J4bXk0TgkqUuGSqGRZUjJ9CLyzDGnYXf alice@example.org'
const RSA = `ssh-rsa ${Buffer.concat([Buffer.from([0, 0, 0, 7]), Buffer.from('ssh-rsa'), Buffer.alloc(40)]).toString('base64')}`

describe('rootsshkeys', () => {
  function keysOf(publicKeys: readonly string[]): ReturnType<typeof planText> {
    return planText('[amiconfig]\n', { metadata: { publicKeys } })
  }

  it('uses each well-formed key from the cloud once, trimmed', () => {
    const planned = keysOf([ED25519, `${ED25519}\n`, ` ${RSA} \n`])
    expect(planned.of('ssh-key')).toMatchObject([
      { user: 'root', key: ED25519 },
      { user: 'root', key: RSA },
    ])
    expect(planned.codes).toEqual([])
  })

  it('rejects invalid keys and reports how many there were', () => {
    const bad = [
      '<html>not found</html>',
      'ssh-rsa AAAA',
      'ssh-ed25519 !!!!',
      RSA.replace('ssh-rsa', 'ssh-ed25519'),
      `command="rm -rf /" ${ED25519}`,
      `${ED25519}\nssh-rsa evil`,
      'ssh-rsa',
    ]
    const planned = keysOf([...bad, '', ED25519])
    expect(planned.of('ssh-key')).toHaveLength(1)
    expect(planned.diagnostics).toMatchObject([
      { code: 'ssh-key-invalid', message: expect.stringMatching(/^7 of the root keys/) },
    ])
  })

  it('can be switched off', () => {
    const planned = planText('[amiconfig]\ndisabled_plugins=rootsshkeys\n', { metadata: { publicKeys: [ED25519] } })
    expect(planned.of('ssh-key')).toEqual([])
  })
})

describe('hostname', () => {
  const SELECT = '[amiconfig]\nplugins=hostname\n'

  it('comes from the section, or else from the cloud', () => {
    expect(planText(`${SELECT}[hostname]\nhostname=node1.example.org\n`).of('hostname')).toMatchObject([
      { name: 'node1.example.org' },
    ])
    const metadata = { publicKeys: [], localHostname: 'ip-10-0-0-2.internal' }
    expect(planText(SELECT, { metadata }).of('hostname')).toMatchObject([{ name: 'ip-10-0-0-2.internal' }])
  })

  it('is left unchanged, with a warning, when no valid one is given', () => {
    for (const localHostname of [undefined, 'bad_name', 'x;reboot']) {
      const metadata = { publicKeys: [], ...(localHostname === undefined ? {} : { localHostname }) }
      const planned = planText(SELECT, { metadata })
      expect(planned.of('hostname')).toEqual([])
      expect(planned.codes).toEqual(['warning:no-hostname'])
    }
  })

  it('must be a valid RFC 1123 name', () => {
    for (const name of ['-a', 'a-', 'a..b', 'a_b', 'a b', `${'a'.repeat(64)}.org`, 'a.'.repeat(130)]) {
      const planned = planText(`${SELECT}[hostname]\nhostname=${name}\n`)
      expect(planned.codes, name).toEqual(['error:invalid-value'])
    }
  })
})

describe('disablesshpasswdauth', () => {
  const SELECT = '[amiconfig]\nplugins=disablesshpasswdauth\n'

  const before = 'Include /etc/ssh/sshd_config.d/*.conf\nPasswordAuthentication yes\n'

  it('is read before everything else, and does not create a missing configuration', () => {
    const [edit] = planText(SELECT)
      .of('edit')
      .filter((one) => one.path === '/etc/ssh/sshd_config')
    const after = `Include /etc/ssh/muster-no-passwords.conf\n${before}`
    expect(edit?.whenMissing).toBe('skip')
    expect(applyTextEdits(before, edit?.edits ?? [])).toBe(after)
    expect(applyTextEdits(after, edit?.edits ?? [])).toBe(after)
  })

  it('needs no Include on a distribution whose sshd may not know it', () => {
    const planned = planText(SELECT, { os: { id: 'almalinux', version: '8.10', name: 'AlmaLinux 8' } })
    const after = `PasswordAuthentication no\nKbdInteractiveAuthentication no\nChallengeResponseAuthentication no\n${before}`
    expect(planned.file('/etc/ssh/sshd_config', before)).toBe(after)
    expect(planned.file('/etc/ssh/sshd_config', after)).toBe(after)
  })

  it("restarts the distribution's ssh service when a file has changed", () => {
    const restartOn = ['/etc/ssh/sshd_config', '/etc/ssh/muster-no-passwords.conf']
    expect(planText(SELECT).of('service')).toMatchObject([{ unit: 'ssh', restartOn, whenMissing: 'skip' }])
    const needed = planText(`${SELECT.replace('=', '=cernvm ')}[cernvm]\nservices=ssh\n`)
    expect(needed.of('service')).toMatchObject([{ unit: 'ssh', restartOn, whenMissing: 'warn' }])
    const os = { ...FACTS.os, id: 'almalinux' }
    expect(planText(SELECT, { os }).of('service')).toMatchObject([{ unit: 'sshd', restartOn }])
  })
})

describe('squid', () => {
  const SELECT = '[amiconfig]\nplugins=squid\n'

  it('writes its configuration so that it is read first (C29)', () => {
    const planned = planText(`${SELECT}[squid]\nbackends=a,10.0.0.7,b\ncache_dir_size=1000\n`)
    expect(planned.file('/etc/squid/cernvm.conf')).toBe(
      [
        'max_filedesc 8192',
        'maximum_object_size 1024 MB',
        'cache_mem 128 MB',
        'maximum_object_size_in_memory 128 KB',
        'collapsed_forwarding on',
        'minimum_expiry_time 0 seconds',
        'shutdown_lifetime 3 seconds',
        'cache_dir ufs /var/spool/squid 1000 16 256',
        'acl backend_client src 127.0.0.0/8 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10 ::1 fc00::/7 fe80::/10',
        'http_access deny !backend_client',
        'acl backend_port port 80 8000 8080',
        'http_access deny !backend_port',
        'acl backend_method method GET HEAD',
        'http_access deny !backend_method',
        'acl backend dst 10.0.0.7',
        'http_access allow backend',
        'acl backend_name dstdomain -n a',
        'acl backend_name dstdomain -n b',
        'http_access allow backend_name',
        'http_access deny all',
        '',
      ].join('\n'),
    )
    const include = 'include /etc/squid/cernvm.conf'
    expect(planned.file('/etc/squid/squid.conf', `http_port 3128\n${include}\n`)).toBe(`${include}\nhttp_port 3128\n`)
    expect(planned.of('command')).toMatchObject([{ completion: { creates: '/var/spool/squid/00' } }])
    expect(planned.of('service')).toMatchObject([{ unit: 'squid' }])
    expect(planned.codes).toEqual([])
  })

  it("serves the members of its cluster's network, unless its clients are listed", () => {
    const network = { range: '198.18.0.0/15', port: 51_820, address: '198.18.0.1' }
    const cluster = { cluster: 'lab', name: 'cache-0', service: 'cache', cloud: 'north', network }
    const clientsOf = (lines: string) =>
      planText(`${SELECT}[squid]\nbackends=a\n${lines}`, { cluster })
        .file('/etc/squid/cernvm.conf')
        ?.match(/ src (.*)/)?.[1]
    expect(clientsOf('')).toMatch(/ 10\.0\.0\.0\/8 .* 198\.18\.0\.0\/15$/)
    expect(clientsOf('clients=192.0.2.0/24\n')).toBe('192.0.2.0/24')
  })

  it('works without a section, with its defaults', () => {
    const config = planText(SELECT).file('/etc/squid/cernvm.conf')
    expect(config).toContain('cache_dir ufs /var/spool/squid 50000 16 256\n')
    expect(config).not.toContain('backend')
  })

  it('accepts domains, networks and ranges, and drops names that a domain covers', () => {
    const lines =
      'backends=a.cern.ch,CERN.ch,.cern.ch,notcern.ch,a_b,2001:db8::/32\nclients=10.0.0.1-10.0.0.9,10.1.0.0/255.255.0.0'
    const planned = planText(`${SELECT}[squid]\n${lines}\ncache_dir=/srv//squid/\n`)
    expect(planned.codes).toEqual([])
    expect(planned.file('/etc/squid/cernvm.conf')?.match(/(?<= (?:dst|dstdomain -n|src|ufs) ).*/g)).toEqual([
      '/srv/squid 50000 16 256',
      '10.0.0.1-10.0.0.9 10.1.0.0/255.255.0.0',
      ...['2001:db8::/32', '.cern.ch', 'notcern.ch', 'a_b'],
    ])
    expect(planned.of('directory')).toMatchObject([{ path: '/srv/squid', owner: { user: 'proxy' } }])
  })

  it('rejects invalid hosts, paths and sizes', () => {
    for (const line of [
      'backends=1.2.3',
      'backends=a:8000',
      'clients=10.0.0.1-::1',
      'cache_dir=/var/',
      'cache_dir=/etc/./ssh',
      'backends=a,http://b',
      'cache_dir=spool',
      'cache_dir=/a b',
      'cache_dir=/a/../b',
      'cache_dir_size=0',
      'cache_dir_size=1e9',
    ]) {
      expect(planText(`${SELECT}[squid]\n${line}\n`).codes, line).toContain('error:invalid-value')
    }
  })
})
