import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createRequeueService } from '../../src/batch/requeue-service.ts'
import { type EvictionWatch, requeueTimeOf } from '../../src/eviction/eviction-watch.ts'

test('jobs are requeued shortly before a spot machine ends, until that works, but not for a recommendation', async () => {
  const [clock, changed, stop] = [createVirtualClock(), createNotifier(), new AbortController()]
  let notice: ReturnType<EvictionWatch['notice']> = { from: 'rebalance', endsAt: undefined }
  let runs = 0
  const ended = createRequeueService({
    clock,
    changed,
    log: silentLog,
    requeueAt: () => requeueTimeOf({ notice: () => notice }),
    scripts: () => ['requeue'],
    run: async () => (++runs === 1 ? undefined : ''),
  }).run({ signal: stop.signal, ready: () => undefined })
  await clock.advance(3_600_000)
  notice = { from: 'interruption', endsAt: clock.now() + 120_000 }
  changed.notify()
  await clock.advance(25_000)
  expect(runs).toBe(0)
  await clock.advance(30_000)
  expect(runs).toBe(2)
  stop.abort()
  await ended
})
