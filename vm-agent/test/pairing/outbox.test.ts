import { ApiError } from '@muster/protocol/api/api-error.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { createOutbox } from '@muster/vm-agent/pairing/outbox.ts'
import { expect, test } from 'vitest'

const away = () => new ApiError('unreachable', 'no', { kind: 'refused' })
const ended = () => new ApiError('claim-ended', 'no', { status: 409 })

/** An outbox whose posts fail with the given errors, in order. */
function createTestOutbox(failures: (Error | undefined)[]) {
  const clock = createVirtualClock()
  const posted: string[] = []
  const lost: string[] = []
  const stop = new AbortController()
  const outbox = createOutbox({
    clock,
    random: createSeededRandom(1),
    async post({ body }) {
      const failure = failures.shift()
      if (failure !== undefined) throw failure
      posted.push(body)
    },
    onLost: (claimId) => lost.push(claimId),
  })
  const run = outbox.run(stop.signal)
  const end = async () => {
    stop.abort()
    await run
  }
  return { clock, posted, lost, outbox, end }
}

test('messages keep their order during a brief coordinator outage', async () => {
  const { clock, posted, lost, outbox, end } = createTestOutbox([away(), away(), undefined, away()])
  for (const body of ['one', 'two', 'three']) outbox.put({ claimId: 'clm_1', body })
  await clock.advance(10_000)
  await outbox.flushed()
  expect(posted).toEqual(['one', 'two', 'three'])
  expect(lost).toEqual([])
  await end()
})

test("a message that cannot be posted drops its claim and that claim's later messages, but no other claim", async () => {
  const { clock, posted, lost, outbox, end } = createTestOutbox([ended()])
  for (const body of ['one', 'two']) outbox.put({ claimId: 'clm_1', body })
  outbox.put({ claimId: 'clm_2', body: 'three' })
  await clock.advance(1_000)
  await outbox.flushed()
  expect(posted).toEqual(['three'])
  expect(lost).toEqual(['clm_1'])
  await end()
})

test('a claim is dropped after several attempts if the coordinator stays unreachable', async () => {
  const { clock, lost, outbox, end } = createTestOutbox(Array.from({ length: 100 }, away))
  outbox.put({ claimId: 'clm_1', body: 'one' })
  await clock.advance(60_000)
  expect(lost).toEqual(['clm_1'])
  await end()
})

test('an outbox that is never drained eventually fills up', async () => {
  const { outbox, end } = createTestOutbox([])
  await end()
  let taken = 0
  while (outbox.put({ claimId: 'clm_1', body: 'x' })) taken += 1
  expect(taken).toBe(200)
})
