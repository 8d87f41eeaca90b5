// @module-tag slow

import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createControlService } from '@muster/runtime/control/control-service.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { afterEach, expect, test, vi } from 'vitest'
import { takeRunLock } from '../../src/agent/run-lock.ts'
import type { ApplyReport } from '../../src/apply/apply-report.ts'
import { CONTROL_VERSION } from '../../src/control/control-service.ts'
import type { ResponseTo } from '../../src/control/messages.ts'
import { makeTree, readTree, temporaryDirectory } from '../apply/tree-fixture.ts'
import { controlBelow } from '../cluster/agent-control.ts'
import { runAgent } from './agent-process.ts'

/** Commands start from source, one after the other, on machines that may be busy. */
vi.setConfig({ testTimeout: 240_000 })
const CONTEXT = '[amiconfig]\nplugins=hostname\n[hostname]\nhostname=h1\n'
const ends: (() => Promise<void>)[] = []

afterEach(async () => {
  for (const end of ends.splice(0).toReversed()) await end()
})

/** Runs a service while holding the state directory lock, as an agent does. */
async function run(root: string, service: Service): Promise<void> {
  const lock = await takeRunLock(join(root, 'var/lib/muster'))
  ends.push(() => lock.release())
  const stopper = new AbortController()
  const isReady = Promise.withResolvers<void>()
  const running = service.run({ signal: stopper.signal, ready: isReady.resolve })
  ends.push(async () => {
    stopper.abort(new DOMException('stop', 'AbortError'))
    await running
  })
  await isReady.promise
}

function contextFile(): string {
  const file = join(temporaryDirectory(), 'test.context')
  writeFileSync(file, CONTEXT)
  return file
}

test('a running agent plans and applies on behalf of commands, and tracks the result', async () => {
  const [root, file] = [makeTree(), contextFile()]
  const reports: ApplyReport[] = []
  await run(root, await controlBelow(root, undefined, { onApplied: (report) => reports.push(report) }))
  const planned = await runAgent(['plan', '--root', root, file])
  expect(planned).toMatchObject({ code: 0, stdout: expect.stringContaining('2 resources.') })
  const dry = await runAgent(['apply', '--dry-run', '--root', root, file])
  expect(dry).toMatchObject({ code: 2, stdout: expect.stringContaining('h1') })
  expect(reports).toEqual([])
  const applied = await runAgent(['apply', '--root', root, file])
  expect(applied).toMatchObject({ code: 0, stdout: expect.stringMatching(/Applied\. \d+ changed/) })
  expect(applied.stderr).toMatch(/\[\d+\/\d+\] done /)
  expect(readTree(root, 'etc/hostname')).toBe('h1\n')
  expect(reports).toMatchObject([{ context: { name: 'test' }, summary: { outcome: 'applied' } }])
  const again = await runAgent(['apply', '--json', '--root', root, '-'], { input: '[cernvm]\nusers=only-a-name\n' })
  expect(again.code).toBe(65)
  expect(JSON.parse(again.stdout)).toMatchObject({ summary: { outcome: 'refused' }, error: { code: 'refused' } })
  const status = JSON.parse((await runAgent(['status', '--json', '--root', root])).stdout)
  expect(status).toMatchObject({ agentPid: process.pid, cluster: null, update: null, context: { name: 'test' } })
})

test('a command reports a version mismatch with the agent, and exits with 75', async () => {
  const [root, file] = [makeTree(), contextFile()]
  const later = createControlService({
    ...{ clock: systemClock, random: systemRandom, log: silentLog },
    ...{ version: 2, program: 'muster-agent 9.0.0', maxRequestBytes: 10_000 },
    socket: join(root, 'var/lib/muster/agent.sock'),
    handle: async () => true,
  })
  await run(root, later)
  const status = await runAgent(['status', '--root', root])
  expect(status).toMatchObject({ code: 0, stderr: '' })
  expect(status.stdout).toMatch(/^ +NO RESPONSE: .*muster-agent 9\.0\.0.*\n +This command is .*systemctl restart/m)
  expect(status.stdout).toMatch(/^paired: +no$/m)
  const { agentProblem, paired } = JSON.parse((await runAgent(['status', '--json', '--root', root])).stdout)
  expect({ agentProblem, paired }).toMatchObject({ agentProblem: { code: 'other-version' }, paired: null })
  for (const args of [['members'], ['pair', '--yes'], ['plan', file], ['apply', file]]) {
    const end = await runAgent([...args, '--root', root])
    expect(end, args[0]).toMatchObject({ code: 75, stdout: '' })
    expect(end.stderr).toMatch(/^error\[other-version\]: .*muster-agent 9\.0\.0.*\n {2}next: .*systemctl restart/)
  }
})

test('an apply through a hung agent can be interrupted: the second interrupt does not wait', async () => {
  const [root, file] = [makeTree(), contextFile()]
  const waiting: ResponseTo<'apply'> = { type: 'apply', event: 'waiting', holder: 'another' }
  const isRequested = Promise.withResolvers<void>()
  const isStopped = Promise.withResolvers<void>()
  const hanging = createControlService({
    ...{ clock: systemClock, random: systemRandom, log: silentLog },
    ...{ version: CONTROL_VERSION, program: 'muster-agent', maxRequestBytes: 10_000 },
    socket: join(root, 'var/lib/muster/agent.sock'),
    async handle(_, { signal, send }) {
      signal.addEventListener('abort', () => isStopped.resolve(), { once: true })
      await send(waiting)
      isRequested.resolve()
      await end.promise
      return true
    },
  })
  const end = Promise.withResolvers<void>()
  await run(root, hanging)
  ends.push(async () => end.resolve())
  let pid = 0
  const running = runAgent(['apply', '--root', root, file], {
    onStart(started) {
      pid = started
    },
  })
  await isRequested.promise
  process.kill(pid, 'SIGINT')
  await isStopped.promise
  process.kill(pid, 'SIGINT')
  const ended = await running
  expect(ended.code).toBe(75)
  expect(ended.stderr).toMatch(/did not report the result of the apply.*\n.*muster-agent status/)
})

test('commands find the agent whose state directory is named in its configuration', async () => {
  const [root, state, file] = [makeTree(), temporaryDirectory(), contextFile()]
  const config = join(temporaryDirectory(), 'agent.conf')
  writeFileSync(config, `state = ${state}\n`)
  const applied = await runAgent(['apply', '--root', root, '--config', config, file])
  expect(applied.code).toBe(0)
  expect(existsSync(join(state, 'history.json'))).toBe(true)
  expect(existsSync(join(root, 'var/lib/muster'))).toBe(false)
  const status = await runAgent(['status', '--root', root, '--config', config, '--json'])
  expect(JSON.parse(status.stdout)).toMatchObject({ stateDirectory: state, context: { name: 'test' } })
})
