import { workerShapes } from '@muster/clusters/autoscaler/worker-shapes.ts'
import { defaultUid, groupsOf } from '@muster/clusters/definition/validate-users.ts'
import { PORTS } from '@muster/contexts/plugins/slurm/layout.ts'
import { quoteShell } from '@muster/protocol/encoding/shell-quote.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { createSlurmQueue } from '@muster/vm-agent/batch/slurm/queue.ts'
import { readSlurmUsage } from '@muster/vm-agent/batch/slurm/usage.ts'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { TESTED_RELEASES } from '../run/variant.ts'
import { type StockMachine, startStockMachine } from '../stock-images/stock-machine.ts'
import { untilTrue } from '../stock-images/test-packages.ts'
import { withSlurmInstalled } from './packages.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 900_000 })

const CONTEXT = '[amiconfig]\nplugins=slurm\n[slurm]\nrole=head\nmunge_key=0123456789abcdef\nbuild_tools=off\n'
const SETUP = { cluster: 'lab', name: 'head-0', service: 'head', cloud: 'north', createsHomes: true }
const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'worker', kind: 'scalable', max: 3, flavor: { cpus: 1, memoryMiB: 1000 } },
    { name: 'gpu', kind: 'scalable', max: 3, flavor: { cpus: 1, memoryMiB: 1000, gpus: 1 } },
  ],
  clouds: [{ name: 'north' }],
}

describe.each(TESTED_RELEASES)('a group on %s', { tags: ['nspawn-machines'] }, (release) => {
  let head: StockMachine
  const as = (user: string, script: string) => head.must(`runuser -l ${user} -c '${script}'`)
  /** Each entry is a user's name, followed by her groups. */
  const apply = async (...entries: readonly string[]) => {
    const users = entries.map((entry) => {
      const [name = '', ...groups] = entry.split(' ')
      return { name, uid: defaultUid(name), admin: false, keys: [], groups }
    })
    const groups = [...groupsOf(users)]
    const result = await head.applySetup(CONTEXT, { ...SETUP, home: { type: 'mounted' }, users, groups })
    expect(result).toEqual({ outcome: 'applied', reasons: [] })
  }

  const { signal } = new AbortController()
  const run = (argv: readonly string[]) => head.must(argv.map(quoteShell).join(' '))
  const createQueue = () =>
    createSlurmQueue({ clock: systemClock, log: silentLog, run, connect: async () => undefined })
  const queue = createQueue()
  const read = () => queue.read({ source: 'slurm' }, signal)

  beforeAll(async () => {
    head = await startStockMachine(withSlurmInstalled(release))
    await head.must(`mount --bind /home /home; echo '127.0.1.1 head-0' >>/etc/hosts`)
    await apply('ada')
  })
  afterAll(() => head?.remove())

  test("looks healthy without workers, and keeps an administrator's decisions through a restart", async () => {
    await queue.reconcilePlaceholders?.(workerShapes({ definition: DEFINITION, clouds: new Map() }, new Map()), signal)
    await read()
    await head.must(`scontrol create PartitionName=short Nodes=ALL MaxTime=60
      sacctmgr --immediate modify user ada set MaxJobs=2; systemctl restart slurmctld`)
    if (release === 'trixie') await as('ada', 'sbatch --test-only --gpus=1 --wrap true')
    await expect(as('ada', 'timeout 8 srun true')).rejects.toThrow('ended with 124')
    await expect(as('ada', 'sbatch -p short -t 120 --wrap true')).rejects.toThrow('at most 60 minutes')
    expect(await as('ada', 'sbatch -Q --array=1-40 --wrap true; squeue -h -o %l')).toBe('7-00:00:00')
    expect(await read()).toMatchObject({ waiting: [{ jobs: 2 }], machines: [], awaited: [] })
    await head.must('scancel --user=ada; sacctmgr --immediate modify user ada set MaxJobs=-1')
  })

  test('keeps one user from filling the queue, breaking its listing, or taking its port', async () => {
    await expect(as('ada', 'sbatch --hold --array=0-10000 --wrap true')).rejects.toThrow('MaxSubmitJobLimit')
    await expect(as('ada', 'sbatch --hold -C "[north*1\n]" --wrap true')).rejects.toThrow('control characters')
    await head.must(`systemctl stop slurmctld; systemd-run --uid=ada python3 -m http.server ${PORTS.head}
      until ss -Htln sport = :${PORTS.head} | grep -q .; do sleep 0.1; done; systemctl --no-block start slurmctld`)
    await untilTrue(head, '! pgrep --uid ada python3 && systemctl is-active slurmctld && scontrol ping')
  })

  test('refuses too much time, also when a user changes her job, but not when an admin does', async () => {
    await expect(as('ada', 'sbatch --hold --time=10-0 --wrap true')).rejects.toThrow('at most 7 days')
    const job = await as('ada', 'sbatch --parsable --hold --time=UNLIMITED --time-min=2-0 --wrap true')
    const [extend, show] = [`scontrol update JobId=${job} TimeLimit=20-0`, `squeue -h -j ${job} -o %l`]
    await expect(as('ada', extend)).rejects.toThrow('time limit')
    expect(await as('ada', show)).toBe('7-00:00:00')
    expect(await head.must(`scontrol update JobId=${job} TimeLimit=30-0; ${show}`)).toBe('30-00:00:00')
    await head.must('scontrol update PartitionName=short MaxTime=20-0')
    expect(await as('ada', `${extend}; ${show}`)).toBe('20-00:00:00')
    await head.must(`scancel ${job}; scontrol update PartitionName=short MaxTime=60`)
  })

  test('gives a job without a time limit the most that its user may have', async () => {
    const limitOf = (user: string, options = '') =>
      as(user, `job=$(sbatch --parsable --hold ${options} --wrap true) && squeue -h -j $job -o %l && scancel $job`)
    // 0.5.0 gave a group's partitions this default, which Slurm has saved.
    await head.must(`scontrol update PartitionName=main DefaultTime=1-0
      rm /var/lib/slurm/slurmctld/muster-default-time-lifted; systemctl restart slurmctld`)
    expect([await limitOf('root'), await limitOf('ada'), await limitOf('ada', '-p short')]).toEqual([
      'UNLIMITED',
      '7-00:00:00',
      '1:00:00',
    ])
    await head.must('scontrol update PartitionName=main DefaultTime=1-0; systemctl restart slurmctld')
    expect(await limitOf('ada')).toBe('1-00:00:00')
    await head.must(`scontrol update PartitionName=main DefaultTime=UNLIMITED
      sacctmgr --immediate modify user ada set MaxWall=2-3; sleep 3`)
    expect(await limitOf('ada')).toBe('2-03:00:00')
    await head.must('sacctmgr --immediate modify user ada set MaxWall=-1')
  })

  test("keeps one user's scripts and environments from filling the disk, while others still submit", async () => {
    await apply('ada', 'max')
    // Each job stores 3 MiB of script and 1 MiB of environment, once for all of its tasks.
    const submit = (count: number) => `{ echo "#!/bin/sh"; yes "#" | head -c 3M; } >big.sh
      for n in $(seq 16); do export FILL$n=$(printf %65000s x); done
      for n in $(seq ${count}); do sbatch -Q --hold --array=1-2 big.sh || exit; done`
    await as('max', submit(60))
    await expect(as('max', submit(200))).rejects.toThrow('more than 256 MiB')
    const mib = Number.parseInt(await head.must('du -cm /var/lib/slurm/slurmctld/hash.* | tail -n 1'), 10)
    expect(mib).toBeGreaterThanOrEqual(256)
    await head.must('systemctl restart slurmctld')
    // The list of jobs that Slurm gives its filter lags by a second.
    expect(await as('max', 'timeout 30 sh -c "while sbatch -Q --hold --wrap true; do :; done" 2>&1')).toContain(
      '256 MiB',
    )
    await as('ada', 'sbatch --hold --wrap true')
    await head.must('scancel --user=ada; scancel --user=max')
  })

  test("keeps the last of the head's memory for the jobs of admins", async () => {
    await head.must(`echo 'MemAvailable: 100000 kB' >/run/meminfo; mount --bind /run/meminfo /proc/meminfo`)
    try {
      await expect(as('ada', 'sbatch --hold --wrap true')).rejects.toThrow('no memory for more jobs')
      await head.must('scancel $(sbatch --parsable --hold --wrap true)')
    } finally {
      await head.must('umount /proc/meminfo')
    }
  })

  test('takes the partitions from its configuration again once they have changed there', async () => {
    await head.must(`cp /etc/slurm/slurm.conf /root/; echo PartitionName=long Nodes=ALL >>/etc/slurm/slurm.conf
      systemctl restart slurmctld`)
    expect(await head.must('sinfo --noheader --format=%R | sort')).toBe('long\nmain')
    // The second restart recovers the partitions, which must still take the worker of the next test.
    await head.must('cp /root/slurm.conf /etc/slurm/; systemctl restart slurmctld; systemctl restart slurmctld')
  })

  test('shares a folder, the memory and the queue, which takes jobs without its database', async () => {
    // The head is also the only worker.
    await head.must(`systemctl stop slurmd
      mkdir -p /var/lib/slurm/slurmd; echo CgroupPlugin=${release === 'trixie' ? 'disabled' : 'cgroup/v1'} >/etc/slurm/cgroup.conf
      echo ProctrackType=proctrack/linuxproc >>/etc/slurm/muster/detected.conf
      printf '%s\\n' '#!/bin/sh' 'while [ -e /run/hold-epilog ]; do sleep 1; done' >/etc/slurm/epilog
      chmod +x /etc/slurm/epilog; echo Epilog=/etc/slurm/epilog >>/etc/slurm/muster/detected.conf
      systemd-run slurmd -D -Z --conf 'CPUs=1 RealMemory=1000'`)
    await untilTrue(head, 'sinfo | grep " idle "')
    await read()
    expect(await head.must('sinfo')).not.toContain('on-demand')
    await as('ada', 'srun --immediate --nodes=1-3 --spread-job true')
    await as('ada', 'sbatch --array=1-100 --wrap "sleep 900"; umask 077; cd ../shared; mkdir data; echo ada >data/log')
    await apply('ada', 'emmy')
    await as('emmy', 'sbatch --account=elsewhere --wrap true; echo emmy >>../shared/data/log')
    await untilTrue(head, 'squeue --noheader --states=PENDING --sort=-p,i --format=%u | head -n 1 | grep -x emmy')
    const { people } = await readSlurmUsage({ clock: systemClock, run }, signal)
    expect(people).toMatchObject([{ user: 'ada' }])

    await head.must('systemctl stop slurmctld slurmdbd; systemctl mask --runtime slurmdbd; systemctl start slurmctld')
    expect(await as('emmy', 'sbatch --wrap true')).toContain('Submitted')
    await head.must('systemctl unmask --runtime slurmdbd')
    await apply('ada', 'emmy', 'lise')
    // slurmctld reloads the users once it has sent the database its next record.
    await as('emmy', 'scancel --user=emmy')
    await untilTrue(head, 'sshare --all | grep -w lise')

    const sizes = await head.must(`findmnt --bytes --noheadings --output=SIZE /dev/shm
      systemctl show --value --property=MemoryMax user-${defaultUid('ada')}.slice user.slice`)
    const [files, each = 0, all = 0] = sizes.split(/\s+/).map(Number)
    expect(files).toBeLessThan(each / 4)
    expect(each).toBeLessThan(all)
  })

  test("shares a project group's folder among its members, whose next jobs follow each change", async () => {
    await head.must('scancel --user=ada')
    const inJob = (user: string, script: string) => as(user, `srun --quiet sh -c "${script}"`)
    // Slurm has now cached their groups.
    for (const user of ['ada', 'emmy']) await inJob(user, 'true')
    const started = await head.must('pidof slurmctld')
    await apply('ada genomics', 'emmy genomics', 'lise')
    await inJob('ada', 'umask 077; mkdir /home/genomics/run; echo ada >/home/genomics/run/log')
    expect(await inJob('emmy', 'echo emmy >>/home/genomics/run/log; cat /home/genomics/run/log')).toBe('ada\nemmy')
    await expect(inJob('lise', 'ls /home/genomics')).rejects.toThrow('Permission denied')

    await apply('ada genomics', 'emmy', 'lise')
    await expect(inJob('emmy', 'ls /home/genomics')).rejects.toThrow('Permission denied')
    await apply('ada', 'emmy', 'lise')
    await expect(inJob('ada', 'ls /home/genomics')).rejects.toThrow('Permission denied')
    await apply('ada', 'emmy', 'lise genomics')
    expect(await inJob('lise', 'cat /home/genomics/run/log')).toBe('ada\nemmy')
    expect(await head.must('pidof slurmctld')).toBe(started)
  })

  test("needs no second worker while a limited user's last job is in its epilog", async () => {
    await head.must('scancel --user=ada')
    await untilTrue(head, 'sinfo | grep " idle "')
    await head.must('touch /run/hold-epilog; sacctmgr --immediate modify user ada set MaxJobs=1')
    await untilTrue(head, 'scontrol show assoc_mgr flags=assoc | grep MaxJobs=1')
    await as('ada', 'sbatch --array=1-4 --wrap true')
    await untilTrue(head, 'squeue --noheader --states=COMPLETING | grep .')
    // Slurm has released the limit, but not the job slot.
    await untilTrue(head, 'squeue --noheader --states=PENDING --format=%r | grep -v Limit')

    const report = await createQueue().read({ source: 'slurm' }, signal)
    await head.must('rm /run/hold-epilog')
    expect(report).toMatchObject({ waiting: [], machines: [{ slots: 1, usedSlots: 1 }], totals: { pending: 3 } })
  })
})
