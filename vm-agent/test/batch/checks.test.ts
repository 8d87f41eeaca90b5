import { INHERITED_FILE, STARTED_FILE } from '@muster/contexts/plugins/slurm/layout.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createCondorCheck } from '../../src/batch/htcondor/check.ts'
import { createQueueClient } from '../../src/batch/queue-client.ts'
import { createSlurmCheck } from '../../src/batch/slurm/check.ts'

const { signal } = new AbortController()

interface Machine {
  failure?: string | undefined
  programs: readonly string[]
  /** The output of the query for its own node; undefined if that fails. */
  node: string | undefined
  isInstalled?: boolean
  /** The output of `squeue`, and the titles of the slurmstepd processes. */
  jobs?: string
  steps?: string
}

function depsOf(machine: Machine, isReportedByHead = true) {
  const commands: string[] = []
  return {
    ...{ clock: createVirtualClock(), log: silentLog, commands, isReportedByHead: () => isReportedByHead },
    settings: async () => ({ name: 'w1', head: '10.0.0.5' }),
    recordLost: async () => void commands.push('record lost'),
    connect: async () => machine.failure,
    processes: async () => machine.programs.map((name, index) => ({ pid: 10 + index, parent: 1, name })),
    async run(argv: readonly string[]) {
      commands.push(argv.join(' '))
      if (machine.isInstalled === false) return undefined
      if (argv[0] === 'squeue' || argv[0] === 'cat') return (argv[0] === 'cat' ? machine.steps : machine.jobs) ?? ''
      return argv[0] === 'sinfo' || argv[0] === 'condor_status' ? machine.node : ''
    },
  }
}

const SLURM: Machine = { programs: ['slurmd', 'munged'], node: 'idle 0/2/0/2 none\n' }

test.each<[Partial<Machine>, string, string?]>([
  [{}, 'usable'],
  [{ failure: 'timed out' }, 'cut-off', 'cannot reach head:6817 (10.0.0.5): timed out'],
  [{ node: 'drained* 0/0/2/2 the head cannot reach slurmd:6818 (1.2.3.4): timed out' }, 'cut-off', 'slurmd:6818'],
  [{ programs: ['munged'] }, 'unusable', 'slurmd is not running'],
  [{ programs: [], isInstalled: false }, 'unusable', 'Slurm is not installed'],
  [{ node: undefined }, 'unusable', 'MUNGE keys'],
  [{ node: '' }, 'pending', 'not registered'],
  [{ node: 'inval 0/0/2/2 Low RealMemory' }, 'unusable', 'invalid: Low RealMemory'],
  [{ node: 'drained 0/0/2/2 broken disk' }, 'cordoned', 'drained: broken disk'],
  [{ node: 'drained 0/0/2/2 Epilog error' }, 'unusable', 'drained: Epilog error'],
  [{ node: 'idle* 0/2/0/2 none' }, 'unusable', 'not responding'],
])('a Slurm worker with %j is %s', async (change, state, message) => {
  const check = await createSlurmCheck(depsOf({ ...SLURM, ...change }))(signal)
  expect(check).toEqual({ state, message: message && expect.stringContaining(message) })
})

test('a Slurm worker without cgroups is usable, and says that its limits are not enforced', async () => {
  const settings = async () => ({ name: 'w1', head: '10.0.0.5', noLimits: 'the machine has no cgroup v2' })
  const check = await createSlurmCheck({ ...depsOf(SLURM), settings })(signal)
  expect(check).toEqual({ state: 'usable', unenforcedLimits: expect.stringMatching(/not enforced.*no cgroup v2/) })
})

test('a Slurm node that was drained because a restored head sent it a job twice is resumed', async () => {
  const deps = depsOf({ ...SLURM, node: 'drained 0/0/2/2 Duplicate jobid' })
  expect((await createSlurmCheck(deps)(signal))?.state).toBe('pending')
  expect(deps.commands).toContain('scontrol update NodeName=w1 State=RESUME')
})

const REPLACED = [`rm -f ${STARTED_FILE}`, 'systemctl try-restart slurmd']
const KEPT = [`rm -f ${INHERITED_FILE}`]

test.each<[Partial<Machine>, readonly string[]]>([
  [{ node: 'drained 0/0/2/2 drained by Muster' }, REPLACED],
  [{ node: 'drained 0/0/2/2 broken disk' }, REPLACED],
  [{ node: 'inval 0/0/2/2 Low RealMemory' }, REPLACED],
  [{}, KEPT],
  [{ node: 'draining 1/0/1/2 broken disk', programs: [...SLURM.programs, 'slurmstepd'] }, KEPT],
  [{ node: 'novel 0/0/2/2 none' }, []],
])("a Slurm worker that may have an earlier machine's node, with %j, runs %j", async (change, expected) => {
  const deps = depsOf({ ...SLURM, ...change })
  const settings = async () => ({ name: 'w1', head: '10.0.0.5', mayBeInherited: true })
  const check = createSlurmCheck({ ...deps, settings })
  await check(signal)
  expect(deps.commands.splice(0).filter((command) => /^(rm|systemctl) /.test(command))).toEqual(expected)
  await check(signal)
  expect(deps.commands.join()).not.toContain('restart')
})

test('a Slurm node is resumed after a prolog error, but only once an hour', async () => {
  const deps = depsOf({ ...SLURM, node: 'drained 0/0/2/2 Prolog error' })
  const check = createSlurmCheck(deps)
  const states = [(await check(signal))?.state, (await check(signal))?.state]
  await deps.clock.advance(3_600_000)
  expect([...states, (await check(signal))?.state]).toEqual(['pending', 'unusable', 'pending'])
  expect(deps.commands.filter((command) => command.endsWith('State=RESUME'))).toHaveLength(2)
})

test('without demand, a Slurm worker is usable only after the head has had time to probe it', async () => {
  const deps = depsOf(SLURM, false)
  const check = createSlurmCheck(deps)
  expect((await check(signal))?.state).toBe('pending')
  await deps.clock.advance(15_000)
  expect((await check(signal))?.state).toBe('usable')
})

test('slurmd is restarted if the head has lost its node, but not while it is first registering', async () => {
  const machine = { ...SLURM, node: '' }
  const deps = depsOf(machine)
  const check = createSlurmCheck(deps)
  const restartsAfter = async (ms: number) => {
    await deps.clock.advance(ms)
    await check(signal)
    return deps.commands.filter((command) => command.endsWith('try-restart slurmd')).length
  }
  expect([await restartsAfter(0), await restartsAfter(14_000)]).toEqual([0, 0])
  machine.node = 'idle 0/2/0/2 none'
  expect(await restartsAfter(60_000)).toBe(0)
  machine.node = ''
  expect([await restartsAfter(0), await restartsAfter(15_000), await restartsAfter(3_000)]).toEqual([0, 1, 1])
})

test.each([
  [false, 1],
  [true, 0],
])(
  'a lost node registers drained, and is resumed after its old jobs are aborted, unless it drains: %s',
  async (isDraining, count) => {
    const machine = { ...SLURM, node: '' }
    const deps = depsOf(machine)
    const check = createSlurmCheck({ ...deps, settings: async () => ({ name: 'w1', head: '10.0.0.5', isDraining }) })
    const resumesAfter = async (ms: number) => {
      await deps.clock.advance(ms)
      expect((await check(signal))?.state).toBe('pending')
      return deps.commands.filter((command) => command.endsWith('State=RESUME')).length
    }
    await resumesAfter(0)
    await resumesAfter(15_000)
    expect(deps.commands.slice(-2)).toEqual(['record lost', 'systemctl --no-block try-restart slurmd'])
    machine.node = 'drained 0/0/2/2 none'
    expect([await resumesAfter(100), await resumesAfter(1000), await resumesAfter(2000)]).toEqual([0, 0, count])
  },
)

/** @returns a function that runs checks 20 s apart, and returns the commands that change something */
function watchJobs(machine: Machine) {
  const deps = depsOf(machine)
  const check = createSlurmCheck(deps)
  return async (checks: number) => {
    for (let left = checks; left > 0; left -= 1) {
      await check(signal)
      await deps.clock.advance(20_000)
    }
    return deps.commands.splice(0).filter((command) => !/^(sinfo|squeue|cat) /.test(command))
  }
}

const BUSY: Machine = { programs: [...SLURM.programs, 'slurmstepd'], node: 'allocated 2/0/0/2 none' }
const RELOAD = 'sh -c kill -HUP 10'

test('after a new head, slurmd registers again until a job that has ended is gone, also beside a running one', async () => {
  const machine: Machine = { ...BUSY, jobs: '7|1|1|N/A|w1|None|', steps: 'slurmstepd: [7.batch]' }
  const changesIn = watchJobs(machine)
  expect(await changesIn(20)).toEqual([])
  machine.failure = 'connection refused'
  await changesIn(1)
  Object.assign(machine, { failure: undefined, jobs: '6|1|1|N/A|w1|None|\n7|1|1|N/A|w1|None|' })
  expect([await changesIn(2), await changesIn(4)]).toEqual([[], [RELOAD, RELOAD]])
  machine.jobs = '7|1|1|N/A|w1|None|'
  expect(await changesIn(20)).toEqual([])
  // The head was replaced between two checks.
  machine.programs = SLURM.programs
  expect(await changesIn(4)).toEqual([RELOAD])
})

test.each([
  ['7|1|1|N/A|w1|None|', '[7.extern]', ['scontrol requeue 7']],
  ['7|2|0|0|w1|None|', '[7.extern]', ['scancel 7']],
  ['7|1|1|N/A|w1|None|', '[7.extern] [7.batch]', []],
  ['7|1|1|N/A|w1|None|', '[7.extern] [7.0]', [RELOAD]],
  ['7|1|1|N/A|w1|Prolog|', '[7.extern]', []],
  ['7|1|1|N/A|w2|None|', '[7.extern]', []],
  ['7|1|1|1|w1|None|', '[7.extern]', []],
  ['7|0|1|N/A|w1|None|', '[7.extern]', []],
])('the job %s with the steps %s gets %j, but is never ended within two minutes', async (jobs, steps, expected) => {
  const changesIn = watchJobs({ ...BUSY, jobs, steps })
  expect((await changesIn(6)).filter((command) => command !== RELOAD)).toEqual([])
  expect(await changesIn(2)).toEqual(expected)
})

test.each([
  ['hangs', undefined, ['HUP', 'KILL']],
  ['responds on its own machine', 'Active Steps = NONE', ['HUP', 'HUP']],
])('a slurmd that the head has lost, and that %s, is reloaded first', async (_, status, signals) => {
  const deps = depsOf({ ...SLURM, node: 'idle* 0/2/0/2 none' })
  const run = async (argv: readonly string[]) => (argv.join(' ') === 'scontrol show slurmd' ? status : deps.run(argv))
  const check = createSlurmCheck({ ...deps, run })
  for (let left = 10; left > 0; left -= 1) {
    await check(signal)
    await deps.clock.advance(20_000)
  }
  expect(deps.commands.join().match(/(?<=kill -)\w+/g)).toEqual(signals)
})

test.each<[Partial<Machine>, string, string?]>([
  [{}, 'usable'],
  [{ failure: 'no route to host' }, 'cut-off', 'cannot reach head:9618 (10.0.0.5): no route to host'],
  [{ programs: [] }, 'unusable', 'condor_master is not running'],
  [{ programs: [], isInstalled: false }, 'unusable', 'not installed'],
  [{ node: undefined }, 'unusable', 'secrets'],
  [{ node: '' }, 'pending', 'not registered'],
  [{ node: 'Drained\n' }, 'cordoned', 'condor_drain'],
])('an HTCondor worker with %j is %s', async (change, state, message) => {
  const machine = { programs: ['condor_master', 'condor_startd'], node: 'Unclaimed\n', ...change }
  const check = await createCondorCheck(depsOf(machine))(signal)
  expect(check).toEqual({ state, message: message && expect.stringContaining(message) })
})

/** A head that cannot connect to the addresses in `blocked`. */
function startHead(source: string, outputs: Record<string, string>, blocked: Set<string>) {
  const clock = createVirtualClock()
  const updates: string[] = []
  const { readQueue } = createQueueClient({
    ...{ clock, log: silentLog },
    connect: async ({ address }) => (blocked.has(address) ? 'timed out' : undefined),
    async run(argv) {
      if (argv[1] === 'update') updates.push(argv.slice(2).join(' '))
      return outputs[argv.includes('--format=%t') ? 'states' : (argv[0] ?? '')] ?? ''
    },
  })
  return async () => {
    await clock.advance(30_000)
    return { ...(await readQueue({ source }, signal)), updates: updates.splice(0) }
  }
}

test('the head drains a Slurm node that it cannot reach, releases its completing jobs, and resumes it later', async () => {
  const reason = 'the head cannot reach slurmd:6818 (1.2.3.4): timed out'
  const node = (state: string, cpus: string, why: string) => `w1|${state}|${cpus}|1.2.3.4|900|0|(null)|6818|${why}\n`
  const outputs = { sinfo: node('idle', '0/2/0/2', 'none'), states: 'R\n' }
  const blocked = new Set(['1.2.3.4'])
  const poll = startHead('slurm', outputs, blocked)
  expect(await poll()).toMatchObject({
    machines: [],
    unavailable: [{ reason }],
    updates: [`NodeName=w1 State=DRAIN Reason=${reason}`],
  })
  outputs.sinfo = node('drng*', '1/0/1/2', reason)
  expect((await poll()).updates).toEqual([])
  Object.assign(outputs, { sinfo: node('drng*', '0/0/2/2', reason), states: 'CG\nS\n' })
  expect((await poll()).updates).toEqual([])
  outputs.states = 'CG\n'
  expect((await poll()).updates).toEqual([`NodeName=w1 State=DOWN Reason=${reason}`])
  blocked.clear()
  expect((await poll()).updates).toEqual(['NodeName=w1 State=RESUME'])
  outputs.sinfo = node('drain', '0/0/2/2', 'broken disk')
  expect(await poll()).toMatchObject({
    unavailable: [{ reason: 'the Slurm node is drained: broken disk' }],
    updates: [],
  })
})

test('an HTCondor worker counts only while the head can reach it, unless it uses a broker', async () => {
  const line = (name: string, contact: string) => `${name} <${contact}> Unclaimed false 1 1 true 900 900\n`
  const machines = line('w1', '10.0.0.1:9618?alias=w1') + line('w2', '10.0.0.2:9618?CCBID=10.0.0.5')
  const blocked = new Set(['10.0.0.2'])
  const poll = startHead('htcondor', { condor_status: machines }, blocked)
  expect((await poll()).machines).toHaveLength(2)
  blocked.add('10.0.0.1')
  expect((await poll()).machines).toHaveLength(2)
  expect(await poll()).toMatchObject({
    machines: [{ name: 'w2' }],
    unavailable: [{ reason: 'the head cannot reach condor_startd:9618 (10.0.0.1): timed out' }],
  })
})

test.each([
  ['idle* 0/2/0/2 none', 1],
  ['unknown* 0/2/0/2 none', 1],
  ['idle 0/2/0/2 none', 0],
])('a Slurm node that is listed as "%s" registers again %i times', async (node, count) => {
  const deps = depsOf({ programs: ['slurmd', 'munged'], node })
  const check = createSlurmCheck(deps)
  await check(signal)
  await check(signal)
  expect(deps.commands.filter((command) => command.includes('kill -HUP 10'))).toHaveLength(count)
})

test('draining hundreds of unreachable nodes does not hold up the queue report', async () => {
  const clock = createVirtualClock()
  const nodes = Array.from({ length: 250 }, (_, at) => `w${at}|idle|0/2/0/2|1.2.3.${at}|900|0|(null)|6818|none\n`)
  const { readQueue } = createQueueClient({
    ...{ clock, log: silentLog },
    connect: async () => 'timed out',
    async run([program]) {
      if (program === 'scontrol') await clock.advance(1000)
      return program === 'sinfo' ? nodes.join('') : ''
    },
  })
  expect((await readQueue({ source: 'slurm' }, signal)).unavailable).toHaveLength(250)
  expect(clock.monotonic()).toBeLessThan(15_000)
})
