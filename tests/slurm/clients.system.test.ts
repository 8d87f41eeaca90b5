import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { TESTED_RELEASES } from '../run/variant.ts'
import { type StockMachine, startStockMachine } from '../stock-images/stock-machine.ts'
import { withSlurmInstalled } from './packages.ts'

const CLIENTS = ['openmpi-bin', 'python3-mpi4py']
const NAMES = ['head-0', 'worker-north-0', 'worker-north-1']
const CONTEXT = '[amiconfig]\nplugins=slurm\n[slurm]\nmunge_key=0123456789abcdef\n'
const SET_UP_LIMIT_MS = 1_800_000
const TEST_LIMIT_MS = 600_000

describe.each(TESTED_RELEASES)(
  'unmodified clients of Slurm on stock %s, as an ordinary user',
  { tags: ['nspawn-machines'], timeout: TEST_LIMIT_MS },
  (release) => {
    let home: string
    let head: StockMachine
    let worker: StockMachine
    const asUser = (script: string) => head.must(`runuser --login ada <<'END'\nset -e\n${script}\nEND`)

    beforeAll(async () => {
      home = mkdtempSync(join(tmpdir(), 'muster-home-'))
      cpSync(fileURLToPath(new URL('clients', import.meta.url)), home, { recursive: true })
      const binds = { '/srv/ada': home }
      head = await startStockMachine({ ...withSlurmInstalled(release, CLIENTS), binds })
      const workers = await Promise.all([head.addMachine('first'), head.addMachine('second')])
      worker = workers[0]
      const machines = [head, ...workers]
      const hosts = machines.map(({ machine }, index) => `${machine.address} ${NAMES[index]}`).join('\n')
      const setUp = async (machine: StockMachine, index: number) => {
        await machine.must(`set -e; hostname ${NAMES[index]}; echo '${hosts}' >>/etc/hosts
          mount -o remount,bind,rw /srv/ada; useradd --uid 2001 --home-dir /srv/ada --shell /bin/sh ada; chown -R ada: /srv/ada`)
        await machine.must(
          `printf '#!/bin/sh\\necho $SLURM_JOB_ID >/run/own-prolog\\n' >/opt/prolog; chmod +x /opt/prolog`,
        )
        const role =
          machine === head ? 'role=head' : `role=worker\nhead=${head.machine.address}\nsettings=Prolog=/opt/prol*`
        const applied = await machine.apply(`${CONTEXT}${role}\n`)
        expect(applied.code, applied.stdout).toBe(0)
      }
      await Promise.all(machines.map(setUp))
      await head.must('until [ "$(sinfo --noheader --states=idle --format=%D)" = 2 ]; do sleep 1; done')
    }, SET_UP_LIMIT_MS)
    afterAll(async () => {
      await head?.remove()
      rmSync(home, { recursive: true, force: true })
    })

    test('Open MPI exchanges data between all ranks, through srun and through mpirun', async () => {
      expect(await asUser('srun --quiet -N2 python3 all-to-all.py </dev/null')).toBe('2 2 True')
      await asUser(`sbatch --wait -N2 --output=mpi.out --error=mpi.err --wrap 'mpirun python3 all-to-all.py'`)
      expect(await asUser('cat mpi.out')).toBe('2 2 True')
    })

    test('a job leaves no process or temporary file behind, and sacct lists it', async () => {
      const job = `for d in /tmp /var/tmp /dev/shm; do mkdir -p $d/left/left; chmod 0 $d/left; done; setsid env -i sleep 777 >/dev/null 2>&1 </dev/null &`
      const id = await asUser(`sbatch --parsable --wait --nodelist=worker-north-0 --wrap '${job}'`)
      await head.must(`until sacct -nXP --jobs=${id} --format=User,State | grep -x 'ada|COMPLETED'; do sleep 1; done`)
      await head.must('while squeue --noheader | grep .; do sleep 1; done')
      expect(await worker.must('pgrep --uid ada; find /tmp /var/tmp /dev/shm /var/lib/slurm -name left')).toBe('')
    })

    test("the owner's prolog runs in addition to the one that records a job for its clean-up", async () => {
      const job = 'cat /run/own-prolog >prolog.out; touch started; until [ -e go ]; do sleep 0.2; done'
      const id = await asUser(`sbatch --parsable --nodelist=worker-north-0 --wrap '${job}'`)
      await head.must('until [ -e /srv/ada/started ]; do sleep 0.2; done')
      expect(await worker.must('cat /srv/ada/prolog.out; ls /run/muster-slurm-jobs')).toBe(`${id}\n2001.${id}`)
      await asUser('touch go')
    })

    test("removing a user cancels her running, pending and held jobs, and nobody else's", async () => {
      for (const options of ['--nodelist=worker-north-0', '--array=1-200', '--hold'])
        await asUser(`sbatch ${options} --output=/dev/null --wrap 'sleep 9000'`)
      await head.must(`sbatch -D / --hold --wrap true`)
      await worker.must('until pgrep --uid ada --exact sleep; do sleep 0.2; done')
      // It stops every other process of hers, including one that is sent to kill them.
      const attack = 'until [ -e attack ]; do sleep 0.1; done; while :; do kill -STOP -1; done'
      await asUser(`setsid nice sh -c '${attack}' </dev/null >/dev/null 2>&1 &`)
      await head.must('touch /srv/ada/attack')
      const setup = { cluster: 'lab', name: 'head-0', service: 'head', cloud: 'north' }
      const removed = await head.applySetup(`${CONTEXT}role=head\n`, {
        ...setup,
        formerUsers: [{ name: 'ada', uid: 2001 }],
      })
      expect(removed).toEqual({ outcome: 'applied', reasons: [] })
      expect(await head.must('squeue --noheader --states=PENDING,RUNNING --format=%u')).toBe('root')
      expect(await head.must('ps -o args= -U ada | grep -v defunct || true')).toBe('')
      await worker.must('while pgrep --uid ada; do sleep 1; done')
    })
  },
)
