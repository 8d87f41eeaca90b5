import { PassThrough } from 'node:stream'
import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { watchOverview } from '../../src/clusters/watch-overview.ts'
import { createTerminal } from '../../src/terminal/terminal.ts'

const OVERVIEW: ClusterOverview = {
  clusterId: 'lab',
  name: 'lab',
  status: {
    state: 'ready',
    since: '2026-01-01T00:00:00Z',
    reason: '1 machine ready',
    nextSteps: [],
    otherProblems: [],
    counts: { ready: 1 },
    isSettled: true,
  },
  isActive: true,
  hasQueue: false,
  spending: { now: { prices: [], unpriced: 1 }, month: { money: [], seconds: 0, unpricedSeconds: 0 }, volumes: [] },
  clouds: [],
  paths: [],
}

test('the overview is stale while a request hangs, and current again after the response', async () => {
  const clock = createVirtualClock()
  const stop = new AbortController()
  const output = new PassThrough({ encoding: 'utf8' })
  const terminal = createTerminal(
    { input: new PassThrough(), output, errors: output },
    { isQuiet: false, isJson: false },
  )
  const printedWithin = async (ms: number) => {
    await clock.advance(ms)
    return output.read() ?? ''
  }
  let response = Promise.resolve(OVERVIEW)
  const watching = watchOverview(
    { terminal, clock, signal: stop.signal },
    { overview: () => response, newEvents: async () => [] },
  )
  expect(await printedWithin(0)).toMatch(/^lab: ready/)
  expect(await printedWithin(60_000)).toBe('')

  const hanging = Promise.withResolvers<ClusterOverview>()
  response = hanging.promise
  expect(await printedWithin(15_000)).toMatch(/^No response for/)

  hanging.resolve(OVERVIEW)
  expect(await printedWithin(5000)).toMatch(/^lab: ready/)
  stop.abort()
  expect(await watching).toBe(EXIT.done)
})
