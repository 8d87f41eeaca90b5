import { expect, test } from 'vitest'
import { type Step, StepRunner } from './step-runner.ts'

/** The rig is its serial number. */
function createRunner(...failing: readonly string[]) {
  const log: string[] = []
  const broken = new Set(failing)
  const record = async (name: string, rig: number) => {
    log.push(`${name} ${rig}`)
    if (broken.has(name)) throw new Error(`${name} is broken`)
  }
  const step = (title: string, ...after: string[]): Step<number> => ({ title, after, run: (rig) => record(title, rig) })
  const steps = {
    up: step('up'),
    user: step('user', 'up'),
    job: step('job', 'up', 'user'),
    logs: step('logs', 'job'),
    down: step('down', 'up'),
  }
  let rigs = 0
  const runner = new StepRunner(steps, async (stack) => {
    const rig = ++rigs
    stack.defer(() => record('remove', rig))
    await record('start', rig)
    return rig
  })
  const run = (name: string) => runner.prepare(name).then(() => runner.run(name))
  return { runner, run, log, broken }
}

test('a step runs after its prerequisites, and each of them runs once on a rig', async () => {
  const { run, log } = createRunner()
  await run('logs')
  await run('down')
  expect(log).toEqual(['start 1', 'up 1', 'user 1', 'job 1', 'logs 1', 'down 1'])
})

test('a failure blocks only the steps that need it, and the others get a new rig', async () => {
  const { runner, run, log } = createRunner('user')
  await expect(run('user')).rejects.toThrow('user is broken')
  await runner.recoverFrom('user')
  expect(['job', 'logs', 'down'].map((name) => runner.findBlocker(name))).toEqual(['user', 'user', undefined])
  await run('down')
  expect(log).toEqual(['start 1', 'up 1', 'user 1', 'remove 1', 'start 2', 'up 2', 'down 2'])
})

test('a step that passes after a repair keeps its rig, and blocks nothing', async () => {
  const { runner, run, broken } = createRunner('user')
  await expect(run('user')).rejects.toThrow()
  broken.clear()
  await run('user')
  await runner.recoverFrom('user')
  expect([runner.rig, runner.findBlocker('job')]).toEqual([1, undefined])
})

test('a rig that does not start is cleaned up, and blocks every step', async () => {
  const { runner, run, log } = createRunner('start')
  await expect(run('up')).rejects.toThrow()
  await runner.recoverFrom('up')
  expect(log).toEqual(['start 1', 'remove 1'])
  expect(runner.findBlocker('down')).toBe('the start of the rig')
})

test('a prerequisite must be an earlier step', () => {
  const steps = { job: { title: 'a job', after: ['pu'], run: async () => undefined } }
  expect(() => new StepRunner(steps, async () => 1)).toThrow('"job" needs "pu"')
})
