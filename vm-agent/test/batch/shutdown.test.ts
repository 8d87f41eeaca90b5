import { basename } from 'node:path'
import { SLURM_CONFIG } from '@muster/contexts/plugins/slurm/layout.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { htcondor } from '../../src/batch/htcondor/htcondor.ts'
import { createShutdown, type ShutdownDeps } from '../../src/batch/shutdown.ts'
import { slurm } from '../../src/batch/slurm/slurm.ts'
import { makeTree } from '../apply/tree-fixture.ts'

function startHead(change: Partial<ShutdownDeps> = {}) {
  const [clock, changed, stop] = [createVirtualClock(), createNotifier(), new AbortController()]
  const head = { jobs: 2, isApplying: false, isQueueUp: true, isFlushed: false, isBackingUp: false }
  const results = new Map([['success', '1969-01-01T00:00:00Z']])
  let assignment: ReturnType<ShutdownDeps['assignment']>
  const shutdown = createShutdown({
    ...{ clock, changed, root: '/', hasBatchSystem: true },
    systems: [{ ...htcondor, statefulUnits: ['queue'] }],
    assignment: () => assignment,
    processes: async () => [{ pid: 2, parent: 1, name: 'condor_schedd' }],
    mountPoints: () => ['/data'],
    backups: () => ['home'],
    after: [{ isPending: () => head.isApplying }],
    async run([program, ...args]) {
      if (program === 'cat') return results.get(basename(args.join()))
      if (program === 'condor_rm' && head.isQueueUp) head.jobs = 0
      if (program === 'sh') head.isQueueUp = !args.includes('queue')
      if (program === 'sync') head.isFlushed = !head.isQueueUp
      if (program === 'systemd-run') head.isBackingUp = true
      return program === 'systemctl' && !head.isBackingUp ? undefined : ''
    },
    ...change,
  })
  void shutdown.service.run({ signal: stop.signal, ready: () => undefined })
  onTestFinished(() => stop.abort())
  const assign = async (next: typeof assignment, ms = 10_000) => {
    assignment = next
    changed.notify()
    await clock.advance(ms)
    return { ...head, isPending: shutdown.isPending(), problem: shutdown.problem?.() }
  }
  return { head, assign, results, clock }
}

test('a head that is replaced saves its queue after all other work, and starts it again if it stays', async () => {
  const { head, assign } = startHead()
  head.isApplying = true
  expect(await assign({ requeueAt: 1 })).toMatchObject({ isQueueUp: true, isPending: true })
  head.isApplying = false
  expect(await assign({ requeueAt: 1 })).toMatchObject({ jobs: 2, isFlushed: true, isPending: false })
  expect(await assign({})).toMatchObject({ isQueueUp: true })
})

test('an ending head cancels jobs until its own turn, and then waits for its backup', async () => {
  const { head, assign, results, clock } = startHead()
  const ending = { cancelsJobs: true }
  expect(await assign({ ending })).toMatchObject({ jobs: 0, isQueueUp: true, isBackingUp: false })
  head.jobs = 1
  expect(await assign({ ending, requeueAt: 1 })).toMatchObject({ jobs: 0, isBackingUp: true, isPending: true })
  head.isBackingUp = false
  results.set('success', new Date(clock.now()).toISOString())
  expect(await assign({ ending, requeueAt: 1 })).toMatchObject({
    isFlushed: true,
    isPending: false,
    problem: undefined,
  })
})

test('a last backup that fails is reported with its cause', async () => {
  const { head, assign, results } = startHead()
  const leaving = { ending: { cancelsJobs: false }, requeueAt: 1 }
  await assign(leaving)
  head.isBackingUp = false
  results.set('problem', 'Access Denied\n')
  expect((await assign(leaving)).problem).toMatch(/^The last backup of home failed.*: Access Denied$/)
  expect((await assign({})).problem).toBeUndefined()
})

test('jobs stay unless the owner cancels them, and a backup that hangs is given up', async () => {
  const ended = await startHead().assign({ ending: { cancelsJobs: false }, requeueAt: 1 }, 1.1 * HOUR_MS)
  expect(ended).toMatchObject({ jobs: 2, isBackingUp: true, isPending: false })
  expect(ended.problem).toContain('it did not finish')
})

test('a head does not wait for its next poll once its turn has come', async () => {
  const { assign } = startHead()
  const ending = { cancelsJobs: true }
  await assign({ ending }, 100)
  expect(await assign({ ending, requeueAt: 1 }, 500)).toMatchObject({ isFlushed: true })
})

test("the end of a cluster cancels no jobs in a Slurm that is not the cluster's own", async () => {
  const cancelsWith = async (config: string) => {
    const root = makeTree({ 'etc/hostname': 'head-0\n', [SLURM_CONFIG.slice(1)]: config })
    const commands: unknown[] = []
    const deps = { root, run: async (argv: unknown) => void commands.push(argv) }
    await slurm.cancelJobs?.(deps as never, new AbortController().signal)
    return commands.length > 0
  }
  const configs = ['muster\nSlurmctldHost=head-0', 'campus\nSlurmctldHost=head-0', 'muster\nSlurmctldHost=other']
  expect(await Promise.all(configs.map((text) => cancelsWith(`ClusterName=${text}(10.0.0.1)\n`)))).toEqual([
    true,
    false,
    false,
  ])
})

test('a simulated machine cancels no jobs of the computer that it runs on', async () => {
  expect(await startHead({ hasBatchSystem: false }).assign({ ending: { cancelsJobs: true } })).toMatchObject({
    jobs: 2,
  })
})

test('a head without a volume keeps its queue running until it is deleted', async () => {
  expect(await startHead({ mountPoints: () => [] }).assign({ requeueAt: 1 })).toMatchObject({
    isQueueUp: true,
    isPending: false,
  })
})

test('a head that stays starts its queue again, even if the first attempt fails', async () => {
  let attempts = 0
  await startHead({ run: async () => (++attempts === 1 ? undefined : '') }).assign({}, 60_000)
  expect(attempts).toBe(2)
})
