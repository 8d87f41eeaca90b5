import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createVolumeFlush } from '../../src/batch/volume-flush.ts'

test('a drain ends only after the volumes are flushed, which follows the last job', async () => {
  const clock = createVirtualClock()
  const commands: string[] = []
  let hasJob = true
  const flush = createVolumeFlush({
    clock,
    changed: createNotifier(),
    isDraining: () => true,
    mountPoints: () => ['/data'],
    after: [{ isPending: () => hasJob }],
    async run(argv) {
      commands.push(argv.join(' '))
      await clock.sleep(20_000)
      return ''
    },
  })
  const stop = new AbortController()
  const ended = flush.service.run({ signal: stop.signal, ready: () => undefined })
  await clock.advance(10_000)
  expect(commands).toEqual([])
  hasJob = false
  await clock.advance(10_000)
  expect([commands, flush.isPending()]).toEqual([['sync --file-system /data'], true])
  await clock.advance(20_000)
  expect(flush.isPending()).toBe(false)
  stop.abort()
  await ended
})
