import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { INHERITED_FILE, PREPARE_SCRIPT, STARTED_FILE, STATE_FOLDER } from '@muster/contexts/plugins/slurm/layout.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { createQueueClient } from '@muster/vm-agent/batch/queue-client.ts'
import { createSlurmCheck } from '@muster/vm-agent/batch/slurm/check.ts'
import { headOfWorker } from '@muster/vm-agent/batch/slurm/slurm.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createLab, type Lab, type LabHost } from '../rig/lab.ts'
import { until } from '../until.ts'
import { type SlurmMachine, startSlurmMachine } from './slurm-machine.ts'

const SECRET = '0f'.repeat(32)
const EVERY = { timeoutMs: 120_000, everyMs: 1000 }
const { signal } = new AbortController()

describe('Slurm workers that cannot work', { tags: ['slurm'] }, () => {
  let lab: Lab
  let folder: string
  let headHost: LabHost
  let head: SlurmMachine
  const machines: SlurmMachine[] = []
  const shared = { clock: systemClock, log: silentLog }

  const start = (host: LabHost, context: 'slurm-head' | 'slurm-worker', secret = SECRET) => {
    const values = { 'cluster.secret.munge': secret, 'service.head.address': headHost.address, 'self.cloud': 'north' }
    const machine = startSlurmMachine(host, folder, { context, cpus: 2, memoryMiB: 2000, values })
    machines.push(machine)
    return machine
  }
  const startWorker = (name: string, secret = SECRET) => {
    const worker = start(lab.addHost('north', name), 'slurm-worker', secret)
    const address = headOfWorker(readFileSync(join(folder, name, 'etc/slurm/slurm.conf'), 'utf8')) ?? ''
    const check = createSlurmCheck({
      ...{ ...shared, ...worker, run: (argv) => worker.output(argv), isReportedByHead: () => true },
      settings: async () => ({ name, head: address }),
      recordLost: async () => undefined,
    })
    const untilCheck = (text: string) =>
      expect
        .poll(async () => JSON.stringify(await check(signal)), { timeout: EVERY.timeoutMs, interval: EVERY.everyMs })
        .toContain(text)
    return { ...worker, check, untilCheck }
  }
  const jobs = async () => (await head.run(`squeue --noheader --sort=j --format='%j %t'`)).trim()
  const submit = (name: string, node: string) => {
    const script = `touch ${join(folder, name)}.begun; while [ ! -e ${join(folder, name)} ]; do sleep 0.2; done`
    return head.run(`sbatch -D / -o /dev/null --job-name=${name} --nodelist=${node} --wrap '${script}'`)
  }

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'muster-slurm-'))
    lab = createLab([{ name: 'north' }])
    headHost = lab.addHost('north', 'boss')
    head = start(headHost, 'slurm-head')
    await until('the head', () => head.output(['sinfo']))
  })
  afterAll(async () => {
    await Promise.all(machines.map(({ program }) => program.stop('SIGKILL')))
    await lab?.remove()
    rmSync(folder, { recursive: true, force: true })
  })

  test('a worker with another MUNGE key reports that the head rejects it', async () => {
    const stranger = startWorker('stranger', 'f0'.repeat(32))
    await stranger.untilCheck('MUNGE')
    await stranger.program.stop('SIGKILL')
  })

  test('a worker that the head cannot reach reports that, keeps no job completing, and is resumed once it can', async () => {
    const hidden = startWorker('hidden')
    await hidden.untilCheck('"usable"')
    await hidden.run(
      `nft 'add table inet nat; add chain inet nat in { type filter hook input priority 0; tcp dport 6818 drop; }'`,
    )
    await submit('stuck', 'hidden')
    await until('its job to be scheduled', async () => (await jobs()) !== 'stuck PD' || undefined, EVERY)
    const { readQueue } = createQueueClient({
      ...shared,
      connect: head.connect,
      run: async (argv) => (await head.output(argv)) ?? '',
    })
    const poll = () => readQueue({ source: 'slurm' }, signal)
    await until(
      'its job to be requeued',
      async () => ((await poll()) && (await jobs()) === 'stuck PD') || undefined,
      EVERY,
    )
    expect(await hidden.check(signal)).toEqual({ state: 'cut-off', message: expect.stringContaining('slurmd:6818') })
    await head.run('scancel --user=root')
    await hidden.run('nft delete table inet nat')
    await until('the node to be resumed', async () => (await poll()).machines.length === 1 || undefined, EVERY)
    await hidden.untilCheck('"usable"')
    expect(await head.run('srun --quiet hostname')).toBe('hidden\n')
  })

  test("a worker's first start records whether a node of its name may be left", async () => {
    const worker = startWorker('heir')
    const mayBeInherited = () => existsSync(join(folder, 'heir', INHERITED_FILE))
    const startAgain = () => worker.output(['sh', '-c', `rm ${STARTED_FILE}; sh ${PREPARE_SCRIPT}`])
    await worker.untilCheck('"usable"')
    expect(mayBeInherited()).toBe(false)

    await head.run('scontrol update NodeName=heir State=DRAIN Reason=earlier')
    await worker.run(
      `nft 'add table inet cut; add chain inet cut out { type filter hook output priority 0; tcp dport 6817 drop; }'`,
    )
    expect([await startAgain(), mayBeInherited()]).toEqual(['', true])

    await worker.run('nft delete table inet cut')
    expect([await startAgain(), mayBeInherited()]).toEqual(['', false])
    expect(await head.run('sinfo')).not.toContain('heir')
    await worker.program.stop('SIGKILL')
  })

  test('a restored head learns that a job has ended since the backup, and keeps the job that still runs', async () => {
    const worker = startWorker('busy')
    await worker.untilCheck('"usable"')
    const names = ['ended', 'running']
    for (const name of names) await submit(name, 'busy')
    await until('both jobs', () => names.every((name) => existsSync(`${join(folder, name)}.begun`)) || undefined, EVERY)
    const restart = async (name: string, from: string) => {
      await head.program.stop('SIGKILL')
      await worker.untilCheck('cannot reach head:6817')
      mkdirSync(dirname(join(folder, name, STATE_FOLDER)), { recursive: true })
      spawnSync('cp', ['--archive', join(folder, from, STATE_FOLDER), join(folder, name, STATE_FOLDER)])
      head = start({ ...headHost, name }, 'slurm-head')
      await until('both jobs to be listed', async () => (await jobs()) === 'ended R\nrunning R' || undefined, EVERY)
    }
    // A head that shuts down saves its state, which is the backup here.
    await head.run('scontrol shutdown slurmctld')
    await head.program.ended
    await restart('second', 'boss')
    writeFileSync(join(folder, 'ended'), '')
    await until('the end of the first job', async () => (await jobs()) === 'running R' || undefined, EVERY)
    await restart('third', 'boss')
    const isRepaired = async () => ((await worker.check(signal)) && !(await jobs()).includes('ended R')) || undefined
    await until('the head to notice', isRepaired, EVERY)
    expect(await head.run('scontrol --oneliner show jobs')).toMatch(
      /JobName=running .* JobState=RUNNING .* Restarts=0 /,
    )
  })
})
