import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { BACKUP_SETTINGS } from '@muster/contexts/cluster/backup-script.ts'
import { BACKUP_RESULTS } from '@muster/contexts/resources/cluster-setup.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createSleepHandler } from '../../src/sleep/sleep-handler.ts'
import { readBackupStatus } from '../../src/storage/backup-status.ts'

type Files = Readonly<Record<string, string>>

const SUCCESS = { [`${BACKUP_RESULTS}/home/success`]: '' }
const running = (name: string, uid: number, group = 'system.slice', command = name): Files => ({
  '/proc/9/status': `Name:\t${name}\nState:\tS\nUid:\t${uid}\t${uid}\n`,
  '/proc/9/cgroup': `0::/${group}/x\n`,
  '/proc/9/cmdline': command,
})

/** @param jobs - the output of every command; null if they fail */
function startHead(
  files: Files,
  jobs: string | null = '',
  { volumes = ['home'], isApplying = false, setup = {} } = {},
) {
  const root = mkdtempSync(join(tmpdir(), 'muster-sleep-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const clock = createVirtualClock()
  const write = (some: Files) => {
    for (const [path, text] of Object.entries(some)) {
      mkdirSync(dirname(root + path), { recursive: true })
      writeFileSync(root + path, text)
      utimesSync(root + path, clock.now() / 1000, clock.now() / 1000)
    }
  }
  write({
    '/proc/2/status': 'Name:\tslurmctld\nUid:\t64030\n',
    '/proc/net/tcp': '0: 00000000:0016 00000000:0000 0A 0',
    '/proc/self/mounts': '/dev/vdb /home ext4',
    [`${BACKUP_SETTINGS}/home.env`]: '',
    ...files,
  })
  const units: unknown[] = []
  const backups = volumes.map((volume) => ({ volume, repository: '', accessKey: '', secretKey: '', password: '' }))
  const handle = createSleepHandler({
    ...{ clock, root, isApplying: () => isApplying },
    setup: () => ({ hostKey: '', home: { type: 'server', volume: 'home' }, backups, ...setup }),
    async run(argv) {
      if (argv[0] === 'systemctl') units.push(argv.at(-1))
      return jobs ?? undefined
    },
  })
  const check = async (request = {}) => {
    await clock.advance(30_000)
    return await handle({ queue: 'slurm', ...request }, new AbortController().signal)
  }
  return { write, check, units }
}

test.each<[string, Files, (string | undefined)[]]>([
  ['tmux', running('tmux: server', 2000), ['brief', 'work']],
  ['sudo nohup', running('python3', 0, 'user.slice/user-2000.slice'), ['brief', 'work']],
  ['cron, under the memory limit of the users', running('cron', 0, 'user.slice/cron.service'), [undefined, undefined]],
  ["root's tunnel", running('sshd', 0, 'system.slice', 'sshd: root\0\0'), ['brief', 'work']],
  ["a stranger's attempt", running('sshd', 0, 'system.slice', 'sshd: root [priv]'), [undefined, undefined]],
  [
    'a kept login',
    running('sshd-session', 2000, 'user.slice/user-2000.slice', 'sshd-session: ada@notty\0'),
    [undefined, undefined],
  ],
  ['its monitor', running('sshd', 0, 'user.slice/user-2000.slice', 'sshd: ada [priv]\0'), [undefined, undefined]],
  ['sftp', running('sshd', 2000, 'user.slice/user-2000.slice', 'sshd: ada@internal-sftp'), ['brief', 'work']],
  ['ssh-agent', running('ssh-agent', 2000, 'user.slice/user-2000.slice'), [undefined, undefined]],
  ['dpkg', running('dpkg', 0), ['brief', 'brief']],
  ['a crontab', { '/var/spool/cron/crontabs/ada': '# x\n0 3 * * * fit\n' }, ['scheduled', 'scheduled']],
  ['an empty crontab', { '/var/spool/cron/ada': '# x\nMAILTO=ada\n' }, [undefined, undefined]],
])('the use by %s', async (_, files, kinds) => {
  const { check } = startHead(files)
  expect([(await check()).use?.kind, (await check()).use?.kind]).toEqual(kinds)
})

test.each([
  ['PENDING|1||JobHeldUser\nPENDING|2||Resources\n', 'work'],
  ['PENDING|1||JobHeldUser\n', undefined],
  ['PENDING|1||BeginTime\n', 'scheduled'],
  [null, 'brief'],
])('the use by the jobs %j', async (jobs, kind) => {
  const { isReady, use } = await startHead({}, jobs).check()
  expect([isReady, use?.kind]).toEqual([jobs !== null, kind])
})

test.each(['/run/nologin', '/proc/net/tcp', '/proc/self/mounts'])('it is not ready with an empty %s', async (path) => {
  expect(await startHead({ [path]: '' }).check()).toEqual({ isReady: false })
})

test('it may sleep only after a backup that began after its last use', async () => {
  const { write, check, units } = startHead(SUCCESS)
  for (const idleMs of [60_000, 90_000]) expect((await check({ idleMs })).use).toBeDefined()
  write(SUCCESS)
  expect(await check({ idleMs: 120_000 })).toEqual({ isReady: true })
  expect(units).toEqual(['muster-backup-home.service'])
  expect((await check({ idleMs: 30_000 })).use).toBeDefined()
})

test('it stays awake until the backups of all volumes have succeeded', async () => {
  const { write, check } = startHead({ [`${BACKUP_SETTINGS}/data.env`]: '' }, '', { volumes: ['data', 'home'] })
  for (const idleMs of [60_000, 90_000]) await check({ idleMs })
  write(SUCCESS)
  expect((await check({ idleMs: 120_000 })).use).toMatchObject({ reason: 'backup-due' })
})

test('it stays awake during an apply', async () => {
  expect((await startHead({}, '', { isApplying: true }).check()).use).toMatchObject({ reason: 'apply' })
})

test('no backup is overdue right after a long sleep', async () => {
  const files: Files = { [`${BACKUP_RESULTS}/home/success`]: '2026-01-01T00:00:00Z', '/proc/uptime': '20.5 3.1' }
  const status = await readBackupStatus({ volume: 'home' }, async (path) => files[path] ?? '', Date.UTC(2026, 3))
  expect(status.type).toBe('backup-scheduled')
})

test.each([
  ['processes', running('tmux: server', 2001)],
  ['processes', running('python3', 0, 'user.slice/user-2001.slice')],
  ['crontab', { '/var/spool/cron/crontabs/emmy': '0 3 1 * * fit\n' }],
  ['lingering', { '/var/lib/systemd/linger/emmy': '' }],
])('it names the user of %s', async (reason, files) => {
  const { check } = startHead({ ...files, '/etc/passwd': 'root:x:0:0\nada:x:2000:2000\nemmy:x:2001:2001\n' })
  await check()
  expect((await check()).use).toMatchObject({ reason, users: ['emmy'] })
})

test.each([
  ['PENDING|1||Resources\n', 'work'],
  ['PENDING|1||BeginTime\n', 'brief'],
])('with the jobs %j and an apply, the stronger use counts: %s', async (jobs, kind) => {
  expect((await startHead({}, jobs, { isApplying: true }).check()).use?.kind).toBe(kind)
})

test.each([undefined, { type: 'mounted' }])(
  'it needs no sshd, mount or queue that it does not have (home: %j)',
  async (home) => {
    const files = { '/proc/net/tcp': '', '/proc/self/mounts': '' }
    const { check } = startHead(files, null, { setup: { hostKey: undefined, home } })
    expect((await check({ queue: undefined })).isReady).toBe(true)
  },
)
