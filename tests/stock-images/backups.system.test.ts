import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type BackedUpVolume, listSnapshots, restoreSnapshot, type SshDeps } from '@muster/cli/ssh/volume-backups.ts'
import { hostKeySecret } from '@muster/clusters/deploy/cluster-secrets.ts'
import { withUser } from '@muster/clusters/planning/plan-users.ts'
import { hostKeyOf } from '@muster/contexts/cluster/host-key.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { readBackupStatus } from '@muster/vm-agent/storage/backup-status.ts'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { runTool } from '../image/run-tool.ts'
import { withSlurmInstalled } from '../slurm/packages.ts'
import { installS3Server, prepareS3Server, S3_PORT } from '../trees/s3-server.ts'
import { until } from '../until.ts'
import { type StockMachine, startStockMachine } from './stock-machine.ts'

/* The home of a Slurm head is backed up to SeaweedFS's S3 server, and restored on the head of another cluster. */

vi.setConfig({ testTimeout: 300_000, hookTimeout: 900_000 })

const LONG = { timeoutMs: 180_000 }
const SECRETS = { accessKey: 'ACCESSKEY4711', secretKey: 'secret/key+4711', password: 'password-4711' }
const CONTEXT = `[amiconfig]\nplugins=slurm\n[slurm]\nrole=head\nmunge_key=${'0123456789abcdef'.repeat(4)}\n`
const HOST_KEY = hostKeySecret(new Secret('A'.repeat(43)), 'head')
const LIST_FILES = `cd /home && find . -mindepth 1 ! -type d -printf '%p %U:%G %m %s %l\\n' -o -printf '%p %U:%G %m\\n' | sort; sha256sum ada/data`

describe('backups of a volume', { tags: ['nspawn-machines', 'conda'] }, () => {
  let [first, second] = [] as unknown as [StockMachine, StockMachine]
  let [folder, files] = ['', '']
  let deps: SshDeps

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'muster-backups-'))
    installS3Server(folder)
    const s3Command = prepareS3Server(folder, SECRETS)
    await runTool('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'id')])
    first = await startStockMachine({
      ...withSlurmInstalled('trixie'),
      packages: ['restic', 'rsync'],
    })
    first.laptop.start(...s3Command(first.laptop.address))
    second = await first.addMachine('second')
    // The machines can be reached only from their network.
    const path = process.env['PATH'] ?? ''
    const ssh = `#!/bin/sh\nPATH='${path}:/usr/sbin' exec ip netns exec ${first.laptop.namespace} ssh "$@"\n`
    writeFileSync(join(folder, 'ssh'), ssh, { mode: 0o755 })
    const [environment, terminal] = [{ childEnv: { PATH: folder } }, { note: () => undefined }]
    deps = { environment, terminal, clock: systemClock, signal: new AbortController().signal }
    await apply(first)
  })
  afterAll(async () => {
    await first?.remove()
    rmSync(folder, { recursive: true, force: true })
  })

  /** The two clusters have nothing in common but the user's name and the backup's settings. */
  async function apply(machine: StockMachine, secrets: Partial<typeof SECRETS> = {}): Promise<void> {
    const [cluster, cloud, letter] = machine === first ? ['lab', 'north', 'a'] : ['new', 'south', 'b']
    const source = { type: 'folder', path: '/mnt/muster/home' } as const
    const id = `muster-vol-${letter.repeat(18)}`
    const keys = [readFileSync(join(folder, 'id.pub'), 'utf8')]
    const repository = `http://${first.laptop.address}:${S3_PORT}/backups/lab/home`
    const setup: MachineSetup = {
      ...{ cluster, cloud, name: 'head-0', service: 'head', home: { type: 'volume', volume: 'home' } },
      ...{ users: withUser(undefined, { name: 'ada', keys, admin: true }).users, createsHomes: true },
      hostKey: HOST_KEY.reveal(),
      volumes: [{ name: 'home', id, mount: `/srv/${cluster}`, sizeGiB: 1, isNew: false, source }],
      backups: [{ volume: 'home', repository, keepDays: 7, ...SECRETS, ...secrets }],
    }
    await machine.must(`mkdir -p ${source.path} /var/volume; mountpoint -q ${source.path} || mount --bind /var/volume ${source.path}
      grep -q head-0 /etc/hosts || echo '127.0.1.1 head-0' >>/etc/hosts`)
    expect(await machine.applySetup(CONTEXT, setup)).toEqual({ outcome: 'applied', reasons: [] })
  }

  function volumeOn(machine: StockMachine): BackedUpVolume {
    const cluster = machine === first ? 'lab' : 'new'
    const hostKeys = new Map([['head', hostKeyOf(HOST_KEY).publicKey]])
    const head = { service: 'head', address: machine.machine.address }
    const target = { host: cluster, cluster, user: 'ada', identity: join(folder, 'id'), head, hostKeys }
    return { target, service: 'head', name: 'home' }
  }

  const statusOf = (machine: StockMachine) =>
    readBackupStatus({ volume: 'home' }, async (path) => (await machine.run(`cat ${path}`)).stdout.trim(), Date.now())
  const succeeds = (machine: StockMachine, script: string) =>
    until(script, async () => (await machine.run(script)).code === 0 || undefined, LONG)
  const failing = (text: string) => ({ type: 'backup-failing', message: expect.stringContaining(text) })

  test('the timer takes the first backup, and no other until one is due', async () => {
    await succeeds(first, 'test -e /var/lib/muster-backup/home/success -o -e /var/lib/muster-backup/home/problem')
    await first.must('systemctl start muster-backup-home; systemctl start muster-backup-home')
    expect(await statusOf(first)).toEqual({
      type: 'backup-scheduled',
      message: expect.stringContaining('backed up at'),
    })
    expect(await listSnapshots(deps, volumeOn(first))).toHaveLength(1)
  })

  test('a backup drops expired ones, leaves the database running, and shows no secret', async () => {
    await succeeds(first, 'sacctmgr -i add account physics')
    await first.must(`cd /home/ada && head -c 3000000 /dev/urandom >data && mkdir -m 700 '.my notes' && ln -s /etc link
      chown -hR ada: . && touch other && chown 4711:4712 other && echo shared >/srv/lab/extra
      muster-backup home restic backup --host muster-vol-${'a'.repeat(18)} --time '2020-01-01 00:00:00' /etc/hostname`)
    files = await first.must(LIST_FILES)
    await first.must(`mkdir '/home/ada/.my notes/.muster-secrets'; muster-backup home now`)
    expect(await first.must('muster-backup home restic ls latest')).not.toContain('.muster-secrets')
    const years = (await listSnapshots(deps, volumeOn(first))).map(({ time }) => time.startsWith('2020'))
    expect(years).toEqual([false, false])
    await succeeds(first, 'sacctmgr -n show account physics | grep physics')
    const visible = await first.must(`journalctl --no-pager; systemctl show muster-backup-home
      runuser -u ada -- sh -c 'grep -rsh 4711 /etc/muster /etc/systemd /var/lib/muster*; true'`)
    for (const secret of Object.values(SECRETS)) expect(visible).not.toContain(secret)
  })

  test('a wrong password is reported, and an empty volume does not become the newest backup', async () => {
    await apply(second, { password: 'wrong' })
    expect((await second.run('muster-backup home now')).code).toBe(1)
    expect(await statusOf(second)).toEqual(failing('wrong password'))
    await expect(listSnapshots(deps, volumeOn(second))).rejects.toThrow('wrong password')
    await apply(second)
    expect((await second.run('muster-backup home now')).code).toBe(1)
    expect(await statusOf(second)).toEqual(failing('run "muster volume restore"'))
  })

  test('another cluster gets the files with their owners and the database, and keeps what it had', async () => {
    await second.must('echo mine >/home/ada/data')
    const volume = volumeOn(second)
    await expect(restoreSnapshot(deps, volume, { id: '0'.repeat(64), time: '' })).rejects.toThrow('failed on head-0')
    expect(await second.must('cat /home/ada/data')).toBe('mine')

    const [newest = { id: '', time: '' }] = (await listSnapshots(deps, volume)).slice(-1)
    const replaced = await restoreSnapshot(deps, volume, newest)
    expect(await second.must(LIST_FILES)).toBe(files)
    expect(await second.must(`cat ${replaced}/home/ada/data /srv/new/extra`)).toBe('mine\nshared')
    await succeeds(second, 'sacctmgr -n show account physics | grep physics && scontrol ping | grep -w UP')

    await second.must('muster-backup home now')
    expect((await statusOf(second)).type).toBe('backup-scheduled')
    const paths = await second.must('muster-backup home restic ls latest')
    expect(paths).toContain('/state/slurm/database.copy/ibdata1')
    expect(paths).not.toMatch(/before-restore|slurm\/database\//)
  })
})
