import { spawnSync } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { DRAINING_FILE, requeueScriptOf } from '@muster/contexts/plugins/batch-worker.ts'
import { LIMITS_CONFIG, planUserLimits, QUEUE_GUARD } from '@muster/contexts/plugins/condor-user-limits.ts'
import { readProgram } from '@muster/jobs/cluster/read-program.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { openDrainingFile } from '@muster/vm-agent/batch/draining-file.ts'
import { createCondorCheck } from '@muster/vm-agent/batch/htcondor/check.ts'
import { createCondorJobs } from '@muster/vm-agent/batch/htcondor/drain.ts'
import { htcondor } from '@muster/vm-agent/batch/htcondor/htcondor.ts'
import { condorEnded, decodeCondorEnded } from '@muster/vm-agent/batch/htcondor/parse-history.ts'
import {
  CONDOR_JOB_COMMANDS,
  CONDOR_JOBS,
  CONDOR_MACHINES,
} from '@muster/vm-agent/batch/htcondor/parse-jobs-and-slots.ts'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from '@muster/vm-agent/batch/htcondor/queue-report.ts'
import { createCondorTestJobs } from '@muster/vm-agent/batch/htcondor/test-job.ts'
import { readCondorUsage } from '@muster/vm-agent/batch/htcondor/usage.ts'
import { createQueueClient } from '@muster/vm-agent/batch/queue-client.ts'
import { decodeProcess } from '@muster/vm-agent/machine/running-programs.ts'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { createLab, type Lab } from '../rig/lab.ts'
import { copyTree, type TreeCopy } from '../trees/debian-tree.ts'
import { WITH_HTCONDOR } from '../trees/recipe.ts'
import { until } from '../until.ts'
import { type CondorMachine, type CondorMachineParts, QUEUE_FOLDER, startCondorMachine } from './condor-machine.ts'

const SECRET = '0f'.repeat(32)
/** That of `games`. */
const PERSON_UID = 5
const EVERY = { everyMs: 500 }
/**
 * Keeps negotiation cycles 5 s apart, as they are in a cluster. A cycle that comes before a worker's update matches its
 * slot again, and the scheduler of parallel jobs then loses both claims.
 */
const NEGOTIATION = 'NEGOTIATOR_MIN_INTERVAL = 5\n'
/** In the order in which they are started in each cloud. */
const HOSTS = {
  boss: '10.77.1.10',
  near: '10.77.1.11',
  far: '10.77.2.10',
  lost: '10.77.2.11',
  chief: '10.77.2.12',
  stranger: '10.77.2.13',
  late: '10.77.3.10',
} as const
const SMALL = 'transfer_executable = false\nrequest_memory = 10\nrequest_disk = 1\n'
/** A job that runs until it is removed, and needs no account. */
const JOB = `executable = /bin/sleep\narguments = 3600\n${SMALL}`
/** A job that succeeds once it is released. */
const jobUntil = (name: string) =>
  `executable = /bin/sh\narguments = "-c 'while [ ! -e /srv/${name} ]; do sleep 0.1; done'"\n${SMALL}`

/** The real HTCondor, with what the ready contexts write for it. */
describe('an HTCondor pool built from the ready contexts, in two clouds', { tags: ['htcondor'] }, () => {
  let lab: Lab
  let tree: TreeCopy
  let folder: string
  let head: CondorMachine
  let near: CondorMachine
  let far: CondorMachine
  let headAddress: string = HOSTS.boss
  let memory = INITIAL_CONDOR_STATE
  const machines: CondorMachine[] = []

  /** A machine in a cloud, as if its agent had applied the context. */
  const start = (
    cloud: string,
    name: keyof typeof HOSTS,
    context: CondorMachineParts['context'],
    { secret = SECRET, facts = {} } = {},
  ) => {
    const host = lab.addHost(cloud, name)
    expect(host.address).toBe(HOSTS[name])
    const hosts = ['127.0.0.1 localhost', ...Object.entries(HOSTS).map(([one, address]) => `${address} ${one}`), '']
    const parts = { context, values: valuesIn(cloud, secret), hosts: hosts.join('\n'), settings: NEGOTIATION, facts }
    const machine = startCondorMachine(host, { tree: tree.root, folder }, parts)
    machines.push(machine)
    return machine
  }
  const valuesIn = (cloud: string, secret = SECRET) => ({
    'cluster.secret.condor': secret,
    'service.head.address': headAddress,
    'self.cloud': cloud,
  })
  const release = (name: string) => writeFileSync(join(tree.root, 'srv', name), '')
  /** Waits until exactly these jobs of `jobUntil` run. */
  const untilRunning = (...names: readonly string[]) =>
    until(
      `the jobs that run to be: ${names.join(', ')}`,
      async () => {
        const jobs = await head.output([
          'condor_q',
          '-allusers',
          '-constraint',
          'JobStatus == 2',
          '-autoformat',
          'Arguments',
        ])
        const running = jobs === undefined ? [] : Array.from(jobs.matchAll(/\/srv\/(\w+)/g), ([, name]) => name)
        return (jobs !== undefined && running.sort().join() === names.join()) || undefined
      },
      EVERY,
    )
  /** Waits until a job of `jobUntil` has a process. The queue counts it as running before its worker has started it. */
  const untilStarted = (name: string) =>
    until(
      `the job ${name} to start`,
      async () =>
        (await Promise.all([near, far].map((one) => one?.output(['pgrep', '--full', `/srv/${name}`])))).find(Boolean),
      EVERY,
    )
  const removeJobs = async () => {
    await head.output(['condor_rm', '-all'])
    await until(
      'no job to be left',
      async () => (await head.output(['condor_q', '-allusers', '-af', 'ClusterId'])) === '' || undefined,
      EVERY,
    )
  }
  /** Ended jobs, the latest first, with exit codes. The last number grows with each start, and when a new head takes a job over. */
  const history = () => head.output(['condor_history', '-autoformat', 'ClusterId', 'ExitCode', 'NumShadowStarts'])
  /** @returns undefined while the queue does not respond */
  const read = async (): Promise<QueueReport | undefined> => {
    const texts = { jobs: await head.output(CONDOR_JOBS), machines: await head.output(CONDOR_MACHINES) }
    if (texts.machines === undefined || texts.jobs === undefined) return undefined
    const poll = decodeCondorQueue({ machines: texts.machines, jobs: texts.jobs }, memory, systemClock.now())
    memory = poll.memory
    return poll.report
  }
  const untilReport = (what: string, isRight: (report: QueueReport) => boolean) =>
    until(
      what,
      async () => {
        const report = await read()
        return report !== undefined && isRight(report) ? report : undefined
      },
      EVERY,
    )
  const usedOf = ({ machines: all }: QueueReport, name: string) => all.find((one) => one.name === name)?.usedSlots

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'muster-condor-'))
    tree = await copyTree(WITH_HTCONDOR)
    lab = createLab([{ name: 'north' }, { name: 'south' }, { name: 'east' }])
    head = start('north', 'boss', 'condor-head')
    await untilReport('the queue', () => true)
  })
  beforeEach(({ onTestFailed }) => {
    onTestFailed(async () => {
      const logs = 'condor_q -allusers -nobatch; condor_status; tail -n 60 /var/log/condor/[MNS]*Log | cut -c -200'
      for (const machine of [head, near]) process.stdout.write(await machine.run(logs))
    })
  })
  afterAll(async () => {
    await Promise.all(machines.map(({ program }) => program.stop('SIGKILL')))
    await lab?.remove()
    tree?.remove()
    rmSync(folder, { recursive: true, force: true })
  })

  test('an empty pool reports its first job, and the new worker runs it', async () => {
    expect(await read()).toEqual({ waiting: [], machines: [], totals: { running: 0, pending: 0 } })
    await head.submit(`${jobUntil('first')}queue 1`)
    expect(await read()).toEqual({
      waiting: [{ slots: 1, jobs: 1, memoryMiB: 10, origin: expect.objectContaining({ job: '1' }) }],
      machines: [],
      totals: { running: 0, pending: 1 },
    })
    near = start('north', 'near', 'condor-worker')
    const report = await untilReport('the job to run', ({ waiting }) => waiting.length === 0)
    expect(report.machines).toMatchObject([{ name: 'near', address: '10.77.1.11', usedSlots: 1 }])
    const { memoryMiB = 0, usedMemoryMiB = 0 } = report.machines[0] ?? {}
    expect(usedMemoryMiB).toBeGreaterThanOrEqual(10)
    expect(memoryMiB).toBeGreaterThan(usedMemoryMiB)
  })

  test('a worker finds out whether the head lists it', async () => {
    const checkAs = (name: string) =>
      createCondorCheck({
        settings: async () => ({ name, head: headAddress }),
        connect: async () => undefined,
        processes: async () =>
          ((await near.output(['sh', '-c', 'cat /proc/[0-9]*/stat; true'])) ?? '').split('\n').flatMap(decodeProcess),
        run: (argv) => near.output(argv),
      })(new AbortController().signal)
    expect(await checkAs('near')).toEqual({ state: 'usable' })
    expect(await checkAs('far')).toMatchObject({ state: 'pending' })
  })

  test('a draining worker finishes its job, gets no new one and can be resumed', async () => {
    let isDraining = false
    const changed = createNotifier()
    const shared = { clock: systemClock, log: silentLog }
    const jobs = createCondorJobs({
      ...shared,
      drainingFile: { wasSet: false, set: async () => undefined },
      isRunning: async (program) => (await near.output(['pgrep', '-x', program])) !== undefined,
      run: (argv) => near.output(argv),
      isDraining: () => isDraining,
      changed,
    })
    const stop = new AbortController()
    const ended = runServices([jobs.service], { ...shared, signal: stop.signal, stopTimeoutMs: 10_000 })
    const drain = (desired: boolean) => {
      isDraining = desired
      changed.notify()
    }
    // A drain before that would only cancel it.
    await untilStarted('first')
    drain(true)
    await until(
      'its last job',
      async () => (await head.output(['condor_status', '-af', 'Activity']))?.includes('Retiring') || undefined,
      EVERY,
    )
    await head.submit(`${JOB}queue 1`)
    expect(jobs.isPending()).toBe(true)
    expect(await head.output(['condor_q', '-allusers', '-af', 'ClusterId', 'JobStatus'])).toBe('1 2\n2 1\n')
    release('first')
    await until('the end of its work', () => !jobs.isPending() || undefined)
    expect(await history()).toBe('1 0 1\n')
    // Its queue tries once more to give the next job to the machine that has just finished one.
    await untilReport('the next job to wait', ({ waiting }) => waiting[0]?.jobs === 1)
    drain(false)
    await untilReport('the next job to run', (report) => usedOf(report, 'near') === 1)
    stop.abort()
    await ended
  })

  test('jobs that more workers would not help are not counted', async () => {
    far = start('south', 'far', 'condor-worker')
    await head.submit(`${JOB}hold = true\nqueue 1`)
    await head.submit(`${JOB}deferral_time = 2000000000\nqueue 1`)
    await head.submit(`${JOB}requirements = Cloud == "west"\nqueue 3`)
    const before = await read()
    const report = await untilReport('the idle worker', (next) => usedOf(next, 'far') === 0)
    // The autoscaler recognizes these three by their origin, and stops launching workers for them.
    expect(report.waiting).toMatchObject([{ jobs: 3, origin: before?.waiting[0]?.origin }])
    expect(report.notices).toBeUndefined()
    await head.submit(`${JOB}requirements = Cloud == "south"\nqueue 1`)
    await untilReport('a job in the other cloud', (next) => usedOf(next, 'far') === 1)
  })

  test('a job that fails immediately is counted, but not held against its machine', async () => {
    await head.submit(`executable = /bin/false\n${SMALL}queue 1`)
    const poll = async () => {
      const jobs = [...decodeCondorEnded((await head.output(condorEnded(systemClock.now()))) ?? '').values()]
      return jobs.reduce((sum, { ended }) => sum + ended, 0) >= 2 ? jobs : undefined
    }
    const jobs = await until('the end of the job', poll, EVERY)
    expect(jobs.reduce((sum, { ended }) => sum + ended, 0)).toBe(2)
    expect(jobs.reduce((sum, { failed }) => sum + failed, 0)).toBe(0)
    await removeJobs()
  })

  test('dependent jobs are counted once they become eligible', async () => {
    const graph = 'JOB one one.sub\nJOB two two.sub\nPARENT one CHILD two\n'
    const [one, two] = [`${jobUntil('one')}queue 1`, `${JOB}request_cpus = 64\nqueue 2`]
    await head.submitGraph({ 'graph.dag': graph, 'one.sub': one, 'two.sub': two })
    await untilRunning('one')
    expect((await read())?.waiting).toEqual([])
    release('one')
    const next = await untilReport('the next ones', ({ waiting }) => waiting.length > 0)
    expect(next.waiting).toMatchObject([{ slots: 64, jobs: 2, memoryMiB: 10 }])
    await removeJobs()
  })

  test("a lost worker's job runs on another worker, and the lost one is removed from the pool", async () => {
    const lost = start('south', 'lost', 'condor-worker')
    await head.submit(`${jobUntil('never')}requirements = Machine == "lost"\nqueue 1`)
    await untilRunning('never')
    await lost.program.stop('SIGKILL')
    // As if it had run for long, and could run anywhere.
    for (const change of ['ShadowBday 1', 'Requirements true']) {
      await head.output(['condor_qedit', '-constraint', 'JobStatus == 2', ...change.split(' ')])
    }
    const forget = createQueueClient({
      clock: systemClock,
      log: silentLog,
      run: async (argv, _signal, { input } = {}) => {
        const text = await head.output(argv, input)
        if (text === undefined) throw new Error(`${argv.join(' ')} has failed`)
        return text
      },
    }).removeMachines
    await forget({ source: 'htcondor' }, new Set([HOSTS.lost]), new AbortController().signal)
    const host = async () => (await head.output(['condor_q', '-allusers', '-autoformat', 'RemoteHost']))?.trim()
    await until('its job to run elsewhere', async () => /@(near|far)$/.test((await host()) ?? '') || undefined, EVERY)
    expect((await read())?.machines.map(({ name }) => name).sort()).toEqual(['far', 'near'])
    await removeJobs()
  })

  test('jobs complete when the head changes address, including those that finish while there is no head', async () => {
    for (const name of ['early', 'late']) await head.submit(`${jobUntil(name)}queue 1`)
    await head.submit(`${JOB}hold = true\nqueue 3`)
    await untilRunning('early', 'late')
    // A job that no worker has started yet could not be taken over, and would start again.
    for (const name of ['early', 'late']) await untilStarted(name)
    await head.program.stop('SIGKILL')
    release('early')

    const [before, after] = ['boss', 'chief'].map((name) => join(folder, name, QUEUE_FOLDER))
    mkdirSync(dirname(after ?? ''), { recursive: true })
    spawnSync('cp', ['--archive', before ?? '', after ?? ''])
    headAddress = HOSTS.chief
    head = start('south', 'chief', 'condor-head')
    await near.apply(valuesIn('north'))
    await far.apply(valuesIn('south'))
    await untilRunning('late')
    release('late')
    await untilRunning()
    await until(
      'both jobs in the history',
      async () => (await history())?.trim().split('\n').length === 2 || undefined,
      EVERY,
    )
    expect((await history())?.trim().split('\n')).toEqual([
      expect.stringMatching(/^\d+ 0 2$/),
      expect.stringMatching(/^\d+ 0 2$/),
    ])
    expect(await head.output(['condor_q', '-allusers', '-hold', '-autoformat', 'ProcId'])).toBe('0\n1\n2\n')
    await untilReport('both workers', ({ machines: all }) => all.length === 2)
    await removeJobs()
  })

  test('jobs of different users run under different accounts, and cannot read each other', async () => {
    const onNear = 'requirements = Machine == "near"\nqueue 1'
    await head.submit(`${jobUntil('victim')}environment = "API_KEY=sesame"\n${onNear}`)
    await untilRunning('victim')
    const spy = 'id -un; cat /proc/*/environ; ls /var/lib/condor/execute/*/.job.ad | wc -l'
    const outbox = join(tree.root, 'srv/outbox')
    mkdirSync(outbox)
    chmodSync(outbox, 0o777)
    const script = `exec > /srv/outbox/new; ${spy}; mv /srv/outbox/new /srv/outbox/seen`
    await head.submit(`executable = /bin/sh\narguments = "-c '${script}'"\n${SMALL}${onNear}`, 'man')
    const seen = join(outbox, 'seen')
    const text = await until('the second job', () => (existsSync(seen) ? readFileSync(seen, 'utf8') : undefined))
    expect(text).toMatch(/^condor-slot\d\n/)
    expect(text).not.toContain('sesame')
    expect(text).toMatch(/\D1\n$/)
    await removeJobs()
  })

  test('jobs with oversized attributes do not hide the queue', async () => {
    const long = `"${'x'.repeat(100_000)}"`
    const pending = `${JOB}request_cpus = 64\n`
    await head.submit(
      `${pending}+LastRejMatchReason = ${long}\n+RemoteHosts = ${long}\n+MaxHosts = ${long}\nqueue 90`,
      'man',
    )
    await head.submit(`${pending}queue 1`)
    expect((await head.output(CONDOR_JOBS))?.length).toBeLessThan(20_000)
    // They form two groups once HTCondor has assigned their autoclusters.
    const groups = (await read())?.waiting.filter(({ slots, memoryMiB }) => slots === 64 && memoryMiB === 10)
    expect(groups?.reduce((sum, { jobs }) => sum + jobs, 0)).toBe(91)
    expect(await head.output(CONDOR_JOB_COMMANDS.users)).toMatch(/^games$/m)
    expect((await head.output(CONDOR_JOB_COMMANDS.ofUser('games')))?.trim().split('\n')).toHaveLength(1)
    await removeJobs()
  })

  test('a user who is no admin can neither fill the memory nor run forever', async () => {
    for (const file of planUserLimits([{ name: 'games', uid: PERSON_UID, admin: false, keys: [] }]))
      if (
        file.kind === 'file' &&
        file.content instanceof Uint8Array &&
        [LIMITS_CONFIG, QUEUE_GUARD].includes(file.path)
      )
        await head.output(['tee', file.path], new TextDecoder().decode(file.content))
    await head.run(`echo 'MUSTER_MAX_RUN_SECONDS = 5' >>${LIMITS_CONFIG}; condor_reconfig`)
    const jobs = () => head.output(['condor_q', '-allusers', '-autoformat', 'Owner', 'JobStatus'])
    for (const user of ['games', 'man']) await head.submit(`${JOB}queue 1`, user)
    await expect.poll(jobs).toBe('games 5\nman 2\n')
    expect(await head.run('condor_q -allusers -hold -autoformat HoldReason')).toContain('time limit')

    await head.submit(`${JOB}hold = true\nleave_in_queue = true\nqueue 1`)
    const edit = `id=$(condor_q -autoformat ClusterId | tail -n 1)
      condor_qedit $id ShadowBday 1 && echo unprotected
      for n in $(seq 270); do printf 'Large%s = "%01000000d"\\n' $n $n; done >/tmp/edits; condor_qedit $id -edits /tmp/edits >/dev/null`
    expect(await head.output(['setpriv', '--reuid=games', 'sh', '-c', edit])).not.toContain('unprotected')
    expect(await jobs()).toBe('games 5\nman 2\ngames 5\n')
    await head.run(`sh ${QUEUE_GUARD}`)
    await expect.poll(jobs).toBe('games 5\nman 2\n')

    await head.run(`rm ${LIMITS_CONFIG} /tmp/edits; condor_reconfig`)
    await removeJobs()
  })

  test("a job's attributes add no rows to the list", async () => {
    // In a submit file, only eval() turns these escapes into control characters.
    const row = String.raw`eval("\"x\n99.0\temmy\tRUNNING\t1\t1\tnear\tResources\tforged\"")`
    await head.submit(`${JOB}hold = true\n+Cmd = ${row}\n+RemoteHost = ${row}\nqueue 1`)
    const { loader, digest, files } = readProgram()
    const messages = [
      { digest, names: Object.keys(files) },
      { program: files },
      { id: 1, method: 'list_queue', params: { limit: 15 } },
    ]
    const input = messages.map((message) => `${JSON.stringify(message)}\n`).join('')
    expect(await head.output(['env', 'HOME=/root', 'python3', '-c', loader], input)).toContain('"counts":{"games":1}')
    await removeJobs()
  })

  test('jobs that have ended count as usage of their owner', async () => {
    const run = async (argv: readonly string[]) => (await head.output(argv)) ?? ''
    const { people } = await readCondorUsage({ clock: systemClock, run }, new AbortController().signal)
    expect(people.map(({ user }) => user)).toContain('games')
  })

  // This comes late, because the scheduler of parallel jobs keeps slots that it has claimed.
  test('a two-machine parallel job runs on both', async () => {
    await head.submit(`universe = parallel\nmachine_count = 2\n${JOB}queue 1`)
    expect((await read())?.waiting).toMatchObject([{ slots: 1, jobs: 2, memoryMiB: 10 }])
    const report = await untilReport('the job', ({ waiting }) => waiting.length === 0)
    // The scheduler of such jobs may claim more slots than they need.
    for (const name of ['far', 'near']) expect(usedOf(report, name), name).toBeGreaterThan(0)
    const hosts = await head.output(['condor_q', '-allusers', '-autoformat', 'RemoteHosts'])
    expect(hosts?.match(/near|far/g)?.sort()).toEqual(['far', 'near'])
    await removeJobs()
  })

  test('a machine with a different secret can neither join nor read the queue', async () => {
    const stranger = start('south', 'stranger', 'condor-worker', { secret: 'f0'.repeat(32) })
    const log = '/var/log/condor/StartLog'
    await until(
      'its refusal',
      async () => (await stranger.output(['grep', '-i', 'authenticat.*fail', log])) ?? undefined,
      EVERY,
    )
    expect((await read())?.machines.map(({ name }) => name)).not.toContain('stranger')

    await head.submit(`${JOB}environment = "API_KEY=sesame"\nhold = true\nqueue 1`)
    const queue = ['condor_q', '-allusers', '-pool', headAddress, '-name', 'muster@', '-autoformat', 'Environment']
    expect(await near.output(queue)).toContain('sesame')
    const features = ['AUTHENTICATION', 'ENCRYPTION', 'INTEGRITY']
    const unauthenticated = features.map((feature) => `_CONDOR_SEC_CLIENT_${feature}=NEVER`)
    const schedd = (await head.output(['condor_status', '-schedd', '-autoformat', 'MyAddress']))?.trim() ?? ''
    const direct = ['condor_q', '-allusers', '-name', schedd, '-autoformat', 'Environment']
    for (const settings of [
      [],
      unauthenticated,
      [...unauthenticated, '_CONDOR_SEC_CLIENT_NEGOTIATION=NEVER'],
      ['_CONDOR_SEC_CLIENT_AUTHENTICATION_METHODS=ANONYMOUS,CLAIMTOBE,SSL'],
    ]) {
      for (const argv of [queue, direct, ['condor_status', '-autoformat', 'Machine']]) {
        expect((await stranger.output(['env', ...settings, ...argv])) ?? '', `${settings} ${argv}`).toBe('')
      }
    }
    const asUser = ['setpriv', '--reuid=games', 'condor_status', '-autoformat', 'Machine']
    expect(await head.output(asUser)).toContain('near')
  })

  test("a user can read the environment of another user's jobs", async () => {
    await removeJobs()
    const parked = `${JOB}hold = true\n`
    await head.submit(`${parked}environment = "COLOR=blue"\nqueue 2`)
    // HTCondor cannot hide a job's attributes from other users, which the guide warns about.
    const environments = ['condor_q', 'games', '-autoformat', 'Environment']
    expect(await head.output(['setpriv', '--reuid=man', ...environments])).toContain('COLOR=blue')
  })

  test('a startd that starts on a draining machine takes no job until the drain is canceled', async () => {
    await removeJobs()
    const drainingFile = openDrainingFile(tree.root, silentLog)
    await drainingFile.set(true)
    const cluster = { cluster: 'lab', name: 'late', service: 'worker', cloud: 'east', cloudsBefore: 2 }
    const late = start('east', 'late', 'condor-worker', { facts: { cluster } })
    const slot = ['condor_status', '-constraint', 'Machine == "late"', '-autoformat', 'MusterCloudsBefore']
    expect(await until('its slot', async () => (await head.output(slot)) || undefined, EVERY)).toBe('2\n')
    await head.submit(`${jobUntil('resumed')}requirements = Machine == "late"\nqueue 1`)
    const refusal = ['condor_q', '-allusers', '-autoformat', 'LastRejMatchReason']
    await until('its refusal', async () => (await head.output(refusal))?.includes('no match') || undefined, EVERY)
    await drainingFile.set(false)
    expect(await late.output(['test', '-e', DRAINING_FILE])).toBeUndefined()
    await late.output(['condor_reconfig'])
    await untilRunning('resumed')
    await removeJobs()
  })

  test('a test job runs only on its worker, and is no demand while it waits', async () => {
    const { signal } = new AbortController()
    const jobs = createCondorTestJobs(async (argv, _, options) => (await head.output(argv, options?.input)) ?? '')
    const submit = async (worker: string) =>
      (await jobs.submit({ worker, needsGpu: false, user: { uid: PERSON_UID } }, signal)) ?? ''
    const [absent, present] = [await submit('absent'), await submit('near')]
    const status = (id: string) => () => jobs.status(id, signal)
    await expect.poll(status(present), { timeout: 60_000 }).toEqual({ phase: 'completed', worker: 'near' })
    expect(await status(absent)()).toMatchObject({ phase: 'pending' })
    expect(await read()).toMatchObject({ waiting: [] })
    await jobs.cancel(absent, signal)
    expect(await status(absent)()).toEqual({ phase: 'failed', detail: expect.stringContaining('condor_rm') })
  })

  test('the end of a cluster cancels all jobs, except for those on a schedule', async () => {
    await head.submit(`${JOB}queue 1`)
    await head.submit(`${JOB}cron_month = 2\ncron_day_of_month = 29\non_exit_remove = false\nqueue 1`)
    const processes = async () =>
      ((await head.output(['sh', '-c', 'cat /proc/[0-9]*/stat; true'])) ?? '').split('\n').flatMap(decodeProcess)
    await htcondor.cancelJobs?.(
      { root: '/', processes, run: (argv) => head.output(argv) },
      new AbortController().signal,
    )
    const left = ['condor_q', '-allusers', '-constraint', 'JobStatus != 3', '-autoformat', 'CronMonth']
    expect(await head.output(left)).toBe('2\n')
  })

  test('before its end, a worker signals its job, which is requeued although it exits with 0', async () => {
    await removeJobs()
    const script =
      'trap "sleep 1; touch /srv/open/saved; exit 0" TERM; touch /srv/open/ready; while :; do sleep 0.1; done'
    await near.output(['sh', '-c', `mkdir -m 777 /srv/open; echo '${script}' >/srv/job`])
    await head.submit(`executable = /bin/sh\narguments = /srv/job\n${SMALL}requirements = Cloud == "north"\nqueue 1`)
    await until('its start', () => near.output(['ls', '/srv/open/ready']), EVERY)
    await near.output(['sh', '-c', readFileSync(join(folder, 'near', requeueScriptOf('condor')), 'utf8')])
    expect(await near.output(['ls', '/srv/open'])).toContain('saved')
    const isIdle = async () => (await head.output(['condor_q', '-allusers', '-af', 'JobStatus'])) === '1\n' || undefined
    await until('the job to wait again', isIdle, EVERY)
  })
})
