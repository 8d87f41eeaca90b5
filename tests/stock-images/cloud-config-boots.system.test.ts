import { describe, expect, test, vi } from 'vitest'
import { until } from '../until.ts'
import { type StockMachine, startStockMachine } from './stock-machine.ts'

vi.setConfig({ testTimeout: 1_800_000 })

const USER_DATA = `#cloud-config
locale: C.UTF-8
manage_etc_hosts: true
bootcmd: [echo theirs >> /srv/boots]
runcmd: [echo theirs >> /srv/runs]
write_files: [{path: /etc/motd, append: true, content: "once\\n"}, {path: /srv/config, content: written}]
`

const CONTEXT = `#cloud-config
packages: [sudo]
users: [{name: ann, sudo: 'ALL=(ALL) NOPASSWD:ALL'}]
bootcmd: ['echo "ours $INSTANCE_ID" >> /srv/boots']
runcmd: [echo ours >> /srv/runs]
write_files: [{path: /etc/hosts, append: true, content: "192.0.2.7 head\\n"}]
mounts: [[tmpfs, /scratch, tmpfs, size=8m, '0', '0']]
apt_pipelining: 3
`

const BASE = '#cloud-config\n'

async function mustApply(stock: StockMachine, context: string): Promise<string> {
  const { code, stdout, stderr } = await stock.apply(context)
  expect(code, stdout + stderr).toBe(0)
  return stdout
}

describe('a cloud-config on a booted Debian 12', { tags: ['nspawn-machines'] }, () => {
  test('runs nothing twice, holds after a reboot, and is taken back by the next context', async () => {
    await using stock = await startStockMachine({ packages: ['sudo'], userData: USER_DATA })
    await stock.must('echo edited > /srv/config')
    await mustApply(stock, USER_DATA)
    expect(await stock.must('cat /srv/boots /srv/runs /srv/config; grep -c once /etc/motd')).toBe(
      'theirs\ntheirs\nedited\n1',
    )

    await mustApply(stock, CONTEXT)
    await mustApply(stock, CONTEXT)
    expect(await stock.must("su ann -c 'sudo -n id -un'")).toBe('root')
    expect(await stock.must('apt-config dump Acquire::http::Pipeline-Depth')).toContain('"3"')
    expect(await stock.must('findmnt -no FSTYPE /scratch')).toBe('tmpfs')

    await stock.machine.shutDown()
    await stock.machine.start()
    await stock.booted()
    await stock.must('systemctl is-system-running --wait || true')
    expect(await stock.must('cat /srv/boots')).toBe('theirs\nours stock-1\ntheirs\nours stock-1')
    expect(await stock.must('cat /srv/runs')).toBe('theirs\nours')
    expect(await stock.must('getent hosts head')).toContain('192.0.2.7')
    expect(await stock.must('findmnt -no FSTYPE /scratch')).toBe('tmpfs')

    await mustApply(stock, `${BASE}mounts: [[tmpfs, /scratch, tmpfs, size=16m, '0', '0']]\n`)
    expect(await stock.must('findmnt -no OPTIONS /scratch')).toContain('size=16384k')
    expect(await stock.must('command -v sudo')).toBe('/usr/bin/sudo')
    expect(await stock.must('ls /etc/sudoers.d /etc/systemd/system')).not.toMatch(/muster/)
    expect((await stock.run('grep head /etc/hosts /etc/cloud/templates/hosts.debian.tmpl')).stdout).toBe('')
    await mustApply(stock, `${BASE}timezone: Europe/Zurich\n`)
    expect((await stock.run('findmnt /scratch || grep scratch /etc/fstab')).code).not.toBe(0)
    await stock.must('muster-agent rollback')
    expect(await stock.must('findmnt -no FSTYPE /scratch')).toBe('tmpfs')

    await mustApply(stock, `${BASE}mounts: [[tmpfs, /fast, tmpfs, size=8m, '0', '0']]\n`)
    await stock.must('muster-agent rollback')
    expect((await stock.run('findmnt /fast || grep fast /etc/fstab')).code).not.toBe(0)

    const broken = await stock.apply(`#cloud-config
packages: [sudo]
users: [{name: bea, sudo: 'ALL=(ALL) everything, please'}]
mounts: [[/dev/vdz, /data, ext4, defaults, '0', '2']]
`)
    expect(broken.code).not.toBe(0)
    expect(broken.stdout + broken.stderr).toMatch(/the sudo rules of bea are not valid/)
    expect(broken.stdout + broken.stderr).toMatch(/vdz could not be mounted/)
    await stock.must('id bea && visudo --check && ! grep vdz /etc/fstab')

    const named = (name: string) => `${BASE}hostname: ${name}\nmanage_etc_hosts: true\napt_pipelining: 4
write_files: [{path: /etc/hosts, append: true, content: "192.0.2.8 db\\n"}]\n`
    const pipelining = '/etc/apt/apt.conf.d/90cloud-init-pipelining'
    await mustApply(stock, named('one'))
    await stock.must(`echo '192.0.2.9 hers' >> /etc/hosts; echo '// hers' >> ${pipelining}`)
    expect(await mustApply(stock, named('two'))).toContain('the edited file is saved as')
    expect(await stock.must('cat /etc/hosts')).toMatch(/^127\.0\.1\.1 .*two/m)
    expect(await stock.must('grep -c 192.0.2.8 /etc/hosts')).toMatch(/^1\s*$/)
    expect(await stock.must("runuser -u nobody -- sh -c 'cat /var/lib/muster-saved/*/etc/hosts'")).toContain(
      '192.0.2.9 hers',
    )
    expect(await stock.must(`cat ${pipelining}`)).toContain('// hers')
    expect(await mustApply(stock, named('three'))).not.toContain('the edited file is saved as')

    // The condition stands in for the reboot: cloud-init runs it immediately before it would act.
    await mustApply(stock, `${BASE}power_state: {mode: reboot, condition: 'touch /srv/rebooting; false'}\n`)
    const isRebooting = async () => ((await stock.run('test -e /srv/rebooting')).code === 0 ? true : undefined)
    await until('power_state to run after the apply', isRebooting, { timeoutMs: 300_000 })
  })
})
