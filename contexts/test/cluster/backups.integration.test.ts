import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { Secret } from '@muster/protocol/secret.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { BACKUP_SETTINGS } from '../../src/cluster/backup-script.ts'
import { BACKUP_PROGRAM, BACKUP_RESULTS } from '../../src/resources/cluster-setup.ts'
import { planText } from '../plugins/plan-text.ts'

const REPOSITORY = 'https://s3.example/lab'
const SETTINGS = `${BACKUP_SETTINGS}/home.env`
const RESULTS = `${BACKUP_RESULTS}/home`
const MARKER = 'home/.muster-backup'

/** Plans a machine with two volumes in `root`, of which one has backups. */
function planIn(root: string, volume = 'home') {
  const source = { type: 'folder', path: '/mnt' } as const
  const volumes = ['home', 'data'].map((name) => ({
    ...{ name, id: `vol-${name}`, mount: `${root}/${name}`, sizeGiB: 1, source, isNew: false },
  }))
  const credentials = { password: 'open-sesame', accessKey: 'access', secretKey: 'secret' }
  const backups = [{ volume, repository: REPOSITORY, everyHours: 2, keepDays: 45, ...credentials }]
  const cluster = { cluster: 'lab', name: 'head-0', service: 'head', cloud: 'site', volumes, backups }
  return planText('[amiconfig]\n', { cluster: { ...cluster, home: { type: 'server', volume: 'home' } } })
}

/** A folder that stands in for that machine. Its restic runs the script `restic/COMMAND`, and restores `snapshot`. */
function createMachine(files: Record<string, string> = {}) {
  const root = mkdtempSync(join(tmpdir(), 'muster-backup-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const plan = planIn(root)
  const all = {
    calls: '',
    program: plan.file(BACKUP_PROGRAM)?.replaceAll(/\/(etc|var)\//g, `${root}$&`),
    [SETTINGS]: plan.file(SETTINGS),
    [MARKER]: `s3:${REPOSITORY}\n`,
    'bin/mountpoint': 'true',
    'bin/sync': 'true',
    'bin/systemctl': 'if [ $1 = is-active ]; then echo active; else echo "$*" >>$ROOT/calls; fi',
    'bin/restic': `echo "$*" >>$ROOT/calls
      [ $1 != restore ] || cp -R $ROOT/snapshot/. $4
      [ ! -e $ROOT/restic/$1 ] || . $ROOT/restic/$1`,
    ...files,
  }
  for (const [path, text = ''] of Object.entries(all)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text, { mode: 0o755 })
  }
  const env = { PATH: `${root}/bin:/usr/bin:/bin`, ROOT: root }
  const shell = (command: string) => spawnSync('sh', ['-c', command], { cwd: root, env, encoding: 'utf8' })
  const read = (path: string) => (existsSync(join(root, path)) ? readFileSync(join(root, path), 'utf8') : undefined)
  return { shell, read, run: (action: string) => shell(`sh program home ${action}`), calls: () => read('calls') ?? '' }
}

test("a repository's password is a secret that only root can read", () => {
  const settings = planIn('/srv')
    .of('file')
    .filter(({ path }) => path.startsWith(BACKUP_SETTINGS))
  expect(settings).toMatchObject([{ path: SETTINGS, mode: 0o600, content: expect.any(Secret) }])
  expect(planIn('/srv').file(SETTINGS)).toContain('RESTIC_PASSWORD=open-sesame\n')
})

test.each([
  ['home', 'HAS_HOME=yes\nHAS_STATE=yes\n'],
  ['data', 'HAS_HOME=\nHAS_STATE=\n'],
])('the folders home and state are special only on the volume of the home: %s', (volume, settings) => {
  expect(planIn('/srv', volume).file(`${BACKUP_SETTINGS}/${volume}.env`)).toContain(settings)
})

describe('a backup', () => {
  test("deletes only this volume's snapshots that are older than its retention, and breaks no lock", () => {
    const { run, calls } = createMachine()
    expect(run('now').status).toBe(0)
    expect(calls().split('\n')).toEqual([
      'init',
      'unlock --quiet',
      expect.stringMatching(/^backup --quiet --host vol-home .* \.$/),
      'forget --quiet --host vol-home --group-by host --keep-within 45d --prune',
      '',
    ])
  })

  test("leaves out the host key and jobs' secrets", () => {
    const { run, calls } = createMachine()
    run('now')
    expect(calls()).toMatch(/--exclude \.muster-secrets .*--exclude \S+\/home\/state\/ssh /)
  })

  test.each([
    ['the volume is not mounted', { 'bin/mountpoint': 'false' }],
    ['the repository has backups of other data', { [MARKER]: 's3:other\n', 'restic/list': 'echo 1a2b' }],
    ['the repository cannot be listed', { [MARKER]: '', 'restic/list': 'exit 1' }],
    ['restic is killed', { 'restic/backup': 'exit 137' }],
    ['a file cannot be read', { 'restic/backup': 'echo thesis: input/output error >&2; exit 3' }],
  ])('fails and deletes no snapshot if %s', (_, files) => {
    const { run, calls, read } = createMachine(files)
    expect(run('now').status).toBe(1)
    expect(calls()).not.toContain('forget')
    expect([read(`${RESULTS}/success`), read(`${RESULTS}/problem`)]).toEqual([undefined, expect.any(String)])
  })

  test('does not write through a link that has the name of its marker', () => {
    const { shell, run, read } = createMachine({ victim: 'kept' })
    shell(`ln -sf ../victim ${MARKER}`)
    expect([run('now').status, read('victim')]).toEqual([0, 'kept'])
  })

  test('copies the database while it is stopped, and removes only the copy', () => {
    const { run, calls, read } = createMachine({
      'home/state/slurm/database/jobs': 'jobs',
      'bin/cp': 'echo copy >>$ROOT/calls; /bin/cp "$@"',
      'restic/backup': 'cp state/slurm/database.copy/jobs $ROOT/saved',
    })
    run('now')
    expect(calls()).toMatch(/^stop slurmdbd\nstop \S+\ncopy\nstart slurmdbd \S+\nbackup /m)
    expect([read('saved'), read('home/state/slurm/database/jobs')]).toEqual(['jobs', 'jobs'])
  })

  test.each([
    ['110 minutes ago', '', false],
    ['130 minutes ago', '', true],
    ['110 minutes ago', `touch .${SETTINGS}`, true],
    ['110 minutes ago', `touch .${RESULTS}/problem`, true],
  ])('that last succeeded %s is due after "%s": %s', (time, change, isDue) => {
    const { shell, run, calls } = createMachine({ [`${RESULTS}/success`]: '' })
    shell(`touch -d yesterday .${SETTINGS}; touch -d '${time}' .${RESULTS}/success; ${change}`)
    run('scheduled')
    expect(calls().includes('backup')).toBe(isDue)
  })
})

describe('a restore', () => {
  const VOLUME = { 'home/home/ada/thesis': 'new', 'home/home/max/notes': 'new', 'home/state/ssh/key': 'new' }
  const SNAPSHOT = { 'snapshot/home/ada/thesis': 'old', 'snapshot/state/slurm/database.copy/jobs': 'old' }
  const MARKED = { ...SNAPSHOT, 'snapshot/.muster-backup': 's3:earlier\n' }

  test('keeps what it replaces where only root can read it, and touches nothing else', () => {
    const { run, read, shell, calls } = createMachine({ ...VOLUME, ...MARKED, 'home/.muster-restore/stale': '' })
    const aside = run('restore latest').stdout.trim()
    expect(Object.keys(VOLUME).map(read)).toEqual(['old', 'new', 'new'])
    expect(shell(`cat ${aside}/home/ada/thesis; stat -c ' %a' ${aside}`).stdout).toBe('new 700\n')
    expect(['home/state/slurm/database/jobs', 'home/stale', MARKER].map(read)).toEqual([
      'old',
      undefined,
      `s3:${REPOSITORY}\n`,
    ])
    expect(calls()).toMatch(/^stop slurmctld\n.*^stop condor\nstart slurmctld /ms)
  })

  test('downloads into a private folder, while no backup can run, and cannot be interrupted afterwards', () => {
    const { run, read } = createMachine({
      ...{ ...VOLUME, ...MARKED },
      'restic/restore': `stat -c %a $4 >$ROOT/seen; flock -n $ROOT${RESULTS}/lock true || echo locked >>$ROOT/seen`,
      'bin/mv': 'kill -HUP $PPID; /bin/mv "$@"',
    })
    expect([run('restore latest').status, read('seen')]).toEqual([0, '700\nlocked\n'])
  })

  test.each([
    ['the volume is not mounted', { ...MARKED, 'bin/mountpoint': 'false' }],
    ['the download fails', { ...MARKED, 'restic/restore': 'exit 1' }],
    ['the snapshot is not of a volume', SNAPSHOT],
  ])('changes nothing if %s', (_, files) => {
    const { run, read } = createMachine({ ...VOLUME, ...files })
    expect(run('restore latest').status).toBe(1)
    expect(Object.keys(VOLUME).map(read)).toEqual(['new', 'new', 'new'])
  })
})
