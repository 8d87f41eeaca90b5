import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createGhostJobCheck } from '../../../src/batch/slurm/ghost-jobs.ts'

/** A worker whose head lists the job 7 as running. An undefined text is a command that fails. */
function startWorker() {
  const clock = createVirtualClock()
  const machine = {
    isBusy: true,
    steps: '[7.extern]' as string | undefined,
    /** The job's state, such as `R` for running and `S` for suspended. */
    state: 'R',
  }
  const changes: string[] = []
  const check = createGhostJobCheck({
    clock,
    log: silentLog,
    processes: async () => ['slurmd', 'slurmstepd'].map((name, index) => ({ name, pid: 10 + index, parent: 1 })),
    async run(argv) {
      if (argv[0] === 'cat') return machine.steps
      if (argv[0] !== 'squeue') return `${changes.push(argv.join(' '))}`
      const filter = argv.find((one) => one.startsWith('--states='))
      return filter === undefined || filter === `--states=${machine.state}` ? '7|1|1|N/A|w1|None|\n' : ''
    },
  })
  /** Checks every 30 s, as long as the head may have been replaced. @returns the commands that change something */
  const changesIn = async (minutes: number, change: Partial<typeof machine> = {}) => {
    Object.assign(machine, change)
    for (let left = 2 * minutes; left > 0; left -= 1) {
      check.suspect()
      const node = { state: 'mixed', reason: 'none', isBusy: machine.isBusy }
      await check.reconcile('w1', node, new AbortController().signal)
      await clock.advance(30_000)
    }
    return changes.splice(0)
  }
  return changesIn
}

test('a job without its script is requeued, even beside the scripts of other jobs', async () => {
  expect(await startWorker()(2.5, { steps: '[7.extern] [71.batch] [17.batch]' })).toEqual(['scontrol requeue 7'])
})

test('a job from before a reboot is requeued if the head keeps it although slurmd has registered again', async () => {
  const changesIn = startWorker()
  expect(await changesIn(2, { steps: '' })).toEqual(Array(3).fill('sh -c kill -HUP 10'))
  expect(await changesIn(0.5)).toContain('scontrol requeue 7')
})

test('a job that has lost its script is left to the head while one of its steps runs', async () => {
  expect(new Set(await startWorker()(10, { steps: '[7.extern] [7.0]' }))).toEqual(new Set(['sh -c kill -HUP 10']))
})

test.each([{ steps: undefined }, { state: 'S' }, { steps: '[7.batch]' }])('no job is ended with %j', async (change) => {
  expect(await startWorker()(10, change)).toEqual([])
})

test.each([{ steps: '[7.extern] [7.batch]' }, { isBusy: false }])(
  'a job that starts again gets the full time for its script, after %j',
  async (between) => {
    const changesIn = startWorker()
    expect([...(await changesIn(1.5)), ...(await changesIn(1, between))]).toEqual([])
    expect(await changesIn(2, { steps: '[7.extern]', isBusy: true })).toEqual([])
    expect(await changesIn(0.5)).toEqual(['scontrol requeue 7'])
  },
)
