import type { MoveRequest } from '@muster/protocol/wire/clusters/assignments.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { handleMove } from '../../src/control/handle-move.ts'

const REQUEST: MoveRequest = { reason: 'disk errors' }

/** A member of `farm` with this role, whose cloud agent has already responded to any pending request. */
function createMachine(role: string, pending?: MoveRequest) {
  let move = pending
  const mesh = { membership: () => ({ role }), definition: () => ({ name: 'farm' }) }
  const assignments = {
    record: () => ({ move: move && { ...move, status: { state: 'replacing' } }, assignment: { isDraining: false } }),
    move: async (request: MoveRequest | undefined) => {
      move = request
    },
    onChange: () => () => undefined,
  }
  const agent = { clock: createVirtualClock(), cluster: { membership: { session: () => ({ mesh }) }, assignments } }
  return {
    request: (request: MoveRequest | undefined) => handleMove(agent as never, request, new AbortController().signal),
    pending: () => move,
  }
}

test('only a worker can request a move', async () => {
  const [head, worker] = [createMachine('fixed'), createMachine('worker')]
  await expect(head.request(REQUEST)).rejects.toThrow('only workers can request a move')
  expect(await worker.request(REQUEST)).toMatchObject({ cluster: 'farm', move: REQUEST })
  expect([head.pending(), worker.pending()]).toEqual([undefined, REQUEST])
})

test('a withdrawal says whether there was a request', async () => {
  const worker = createMachine('worker', REQUEST)
  expect(await worker.request(undefined)).toMatchObject({ move: null, wasRequested: true })
  expect(await worker.request(undefined)).toMatchObject({ move: null, wasRequested: false })
})
