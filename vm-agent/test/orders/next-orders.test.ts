import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { signKeyring, withClient, withoutClient } from '@muster/protocol/orders/keyring.ts'
import { MAX_EXCHANGED } from '@muster/protocol/wire/machines/orders.ts'
import type { OrderRequest } from '@muster/protocol/wire/orders/order-messages.ts'
import { isFollowing } from '@muster/vm-agent/orders/orders-state.ts'
import { beforeEach, describe, expect, test } from 'vitest'
import { clientOf, contextOf, createHousehold, type Household, proposalOf } from './household.ts'

let house: Household

beforeEach(async () => {
  house = await createHousehold()
})

const refused = (code: string) => expect.objectContaining({ type: 'refused', code })
const follows = () => isFollowing(house.state, house.snapshot.context)

/** Applies a version, and follows the context from then on. */
function follow(version: number): void {
  house.order(house.alice, { type: 'apply', ticket: house.plan(house.alice, version) })
  house.end()
  house.order(house.alice, { type: 'follow', ticket: house.inspect(house.alice), isFollowing: true })
}

describe('a machine', () => {
  test('applies what was planned, once, and reports to its client', () => {
    const ticket = house.plan(house.alice, 1)
    const orderId = house.order(house.alice, { type: 'apply', ticket })
    expect(house.effects).toEqual([{ type: 'apply', orderId, proposal: proposalOf(1) }])
    house.end()
    expect(house.responseTo(orderId)).toMatchObject({ type: 'finished' })
    const again = house.order(house.alice, { type: 'apply', ticket })
    expect(house.responseTo(again)).toEqual(refused('ticket-stale'))
    expect(house.effects).toEqual([])
  })

  test('rejects a plan that predates another change, whoever made it', () => {
    const [one, other] = [house.plan(house.alice, 1), house.plan(house.bob, 2)]
    house.order(house.alice, { type: 'apply', ticket: one })
    house.end()
    expect(house.responseTo(house.order(house.bob, { type: 'apply', ticket: other }))).toEqual(refused('ticket-stale'))

    const later = house.plan(house.bob, 2)
    house.snapshot = { ...house.snapshot, fingerprint: 'changed by hand' }
    expect(house.responseTo(house.order(house.bob, { type: 'apply', ticket: later }))).toEqual(refused('ticket-stale'))
  })

  test('is lent only by its owner, and not by an order that is replayed', () => {
    const loan = { agent: 'peer', origins: ['http://192.0.2.7:4003'], cluster: 'lab', owner: 'alice' }
    const request = { type: 'serve', ticket: house.inspect(house.alice), loan } as const
    house.order(house.eve, request)
    expect(house.effects).not.toContainEqual(expect.objectContaining({ type: 'serve' }))
    const orderId = house.order(house.alice, request)
    expect(house.effects).toEqual([{ type: 'serve', orderId, loan }])
    expect(house.responseTo(house.order(house.alice, request))).toEqual(refused('ticket-stale'))
  })

  test('makes one change at a time', () => {
    const ticket = house.inspect(house.alice)
    house.order(house.alice, { type: 'apply', ticket: house.plan(house.alice, 1) })
    const requests: OrderRequest[] = [
      { type: 'plan', ...proposalOf(2) },
      { type: 'plan-undo' },
      { type: 'follow', ticket, isFollowing: false },
    ]
    for (const request of requests)
      expect(house.responseTo(house.order(house.bob, request)), request.type).toEqual(refused('busy'))
  })

  test('applies nothing while somebody at the machine changes it', () => {
    const ticket = house.plan(house.alice, 1)
    house.snapshot = { ...house.snapshot, isBusy: true }
    expect(house.responseTo(house.order(house.alice, { type: 'apply', ticket }))).toEqual(refused('busy'))
  })

  test('ignores an order that is delivered again while it works on it', () => {
    const orderId = house.order(house.alice, { type: 'plan', ...proposalOf(1) })
    const { state, snapshot } = house
    const { accountId, machineId } = state.authority
    const order = { accountId, machines: [machineId], nonce: 'n', request: { type: 'plan', ...proposalOf(1) } as const }
    expect(house.happen({ type: 'ordered', orderId, by: house.alice.keys.signing, order, snapshot })).toEqual([])
    expect(house.state).toBe(state)
  })

  test('cancels an apply, but not with an order that is older or replayed', () => {
    const older = house.inspect(house.bob)
    house.order(house.alice, { type: 'apply', ticket: house.plan(house.alice, 1) })
    const cancel = (ticket: string) => house.responseTo(house.order(house.bob, { type: 'cancel', ticket }))
    expect(cancel(older)).toEqual(refused('ticket-stale'))
    const current = house.inspect(house.bob)
    cancel(current)
    expect(house.effects).toMatchObject([{ type: 'cancel' }, { type: 'inspect' }])
    expect(cancel(current)).toEqual(refused('ticket-stale'))
  })

  test('can be inspected during an apply, and reports that it is applying', () => {
    house.order(house.alice, { type: 'apply', ticket: house.plan(house.alice, 1) })
    const orderId = house.order(house.bob, { type: 'inspect', parts: ['history'] })
    expect(house.effects).toEqual([{ type: 'inspect', orderId, parts: ['history'] }])
    house.happen({ type: 'inspected', orderId, ticket: 't', snapshot: house.snapshot, details: { history: [] } })
    expect(house.responseTo(orderId)).toMatchObject({ type: 'view', isApplying: true, history: [] })
  })

  test('accepts no more concurrent orders than the coordinator may send', () => {
    for (let count = 0; count < MAX_EXCHANGED + 5; count++) house.order(house.alice, { type: 'inspect', parts: [] })
    expect(house.state.pending).toHaveLength(MAX_EXCHANGED)
  })

  test('forgets an order only when its last response is acknowledged', () => {
    const orderId = house.order(house.alice, { type: 'apply', ticket: house.plan(house.alice, 1) })
    const progress = { type: 'progress', index: 1, total: 1, address: 'hostname', phase: 'done' } as const
    house.happen({ type: 'progressed', orderId, progress })
    house.happen({ type: 'acknowledged', responses: [{ orderId, number: 1 }] })
    house.end()
    house.happen({ type: 'acknowledged', responses: [{ orderId, number: 1 }] })
    expect(house.responseTo(orderId)).toMatchObject({ type: 'finished' })
    house.happen({ type: 'acknowledged', responses: [{ orderId, number: 2 }] })
    expect(house.state.pending.map((pending) => pending.orderId)).not.toContain(orderId)
  })
})

describe('nothing is changed by an order', () => {
  const request: OrderRequest = { type: 'inspect', parts: [] }
  const cases: readonly (readonly [string, () => string])[] = [
    ['of somebody else', () => house.order(house.eve, request)],
    ['for another machine', () => house.order(house.alice, request, { machines: ['mch_02hzzzzzzzzzzzzzzzzzzzzzzz'] })],
    ['of another account', () => house.order(house.alice, request, { accountId: 'acc_02hzzzzzzzzzzzzzzzzzzzzzzz' })],
    [
      'that cannot be read',
      () => {
        house.happen({ type: 'unreadable', orderId: 'ord_x' })
        return 'ord_x'
      },
    ],
  ]
  test.each(cases)('%s; it is closed without a message', (_, give) => {
    const { pending: _pending, ...before } = house.state
    const orderId = give()
    expect(house.effects).toEqual([])
    const { pending, ...after } = house.state
    expect(after).toEqual(before)
    expect(pending).toMatchObject([{ orderId, client: undefined, isOver: true, unacked: [{ reply: undefined }] }])
  })

  test('with the ticket of another client', () => {
    const ticket = house.plan(house.alice, 1)
    expect(house.responseTo(house.order(house.bob, { type: 'apply', ticket }))).toEqual(refused('ticket-stale'))
  })

  test('with the ticket of a view where a plan is needed', () => {
    const ticket = house.inspect(house.alice)
    expect(house.responseTo(house.order(house.alice, { type: 'apply', ticket }))).toEqual(refused('ticket-stale'))
  })

  test('of a client that was removed, though it had a ticket', () => {
    const ticket = house.plan(house.bob, 1)
    const keyring = withoutClient(house.state.authority.keyring, house.bob.keys.signing)
    const statement = decodeBase64url(signKeyring(keyring, house.alice.signer))
    house.happen({ type: 'keyrings', statements: [statement] })
    const orderId = house.order(house.bob, { type: 'apply', ticket })
    expect(house.effects).toEqual([])
    expect(house.state.pending.at(-1)).toMatchObject({ orderId, client: undefined })
  })
})

describe('the keyring', () => {
  test('voids the tickets of a removed client for good, and keeps the others', () => {
    const [kept, voided] = [house.plan(house.alice, 1), house.plan(house.bob, 2)]
    const removed = withoutClient(house.state.authority.keyring, house.bob.keys.signing)
    for (const keyring of [removed, withClient(removed, clientOf(house.bob, 'bob'))])
      house.happen({ type: 'keyrings', statements: [decodeBase64url(signKeyring(keyring, house.alice.signer))] })
    expect(house.responseTo(house.order(house.bob, { type: 'apply', ticket: voided }))).toEqual(refused('ticket-stale'))
    const orderId = house.order(house.alice, { type: 'apply', ticket: kept })
    expect(house.effects).toEqual([{ type: 'apply', orderId, proposal: proposalOf(1) }])
  })

  test('signed by a stranger is rejected, and not requested again', () => {
    const keyring = withClient(house.state.authority.keyring, clientOf(house.eve, 'eve'))
    const statement = decodeBase64url(signKeyring({ ...keyring, version: 7 }, house.eve.signer))
    house.happen({ type: 'keyrings', statements: [statement, new Uint8Array(200)] })
    expect(house.state).toMatchObject({ keyringSeen: 7, authority: { keyring: { version: 2 } } })
  })

  test('that comes with a PIN is trusted regardless of its version', () => {
    const keyring = { ...house.state.authority.keyring, version: 0, clients: [clientOf(house.eve, 'new laptop')] }
    house.happen({ type: 'introduced', keyring })
    house.order(house.eve, { type: 'inspect', parts: [] })
    expect(house.effects).toHaveLength(1)
    house.order(house.alice, { type: 'inspect', parts: [] })
    expect(house.effects).toEqual([])
  })
})

describe('a machine that follows its context', () => {
  test('applies only higher versions, each once', () => {
    follow(3)
    const update = (version: number) => house.order(house.alice, { type: 'update', ...proposalOf(version) })
    expect(house.responseTo(update(3))).toEqual(refused('version-old'))
    update(5)
    expect(house.effects).toMatchObject([{ type: 'apply' }])
    house.end()
    expect(follows()).toBe(true)
    for (const version of [4, 5]) expect(house.responseTo(update(version))).toEqual(refused('version-old'))
  })

  test('withdraws access before or after the update to a version, but not for an older one', () => {
    follow(1)
    const update = (version: number, onlyWithdraws: boolean) =>
      house.order(house.alice, { type: 'update', ...proposalOf(version), onlyWithdraws })
    update(3, true)
    house.end('applied', contextOf(1))
    expect(follows()).toBe(true)
    expect(house.responseTo(update(3, false))).toBeUndefined()
    house.end('rolled-back')
    expect(house.responseTo(update(2, true))).toEqual(refused('version-old'))
    expect(house.responseTo(update(3, true))).toBeUndefined()
  })

  test('does not retry a version that failed', () => {
    follow(1)
    house.order(house.alice, { type: 'update', ...proposalOf(2) })
    house.end('rolled-back')
    expect(follows()).toBe(true)
    const again = house.order(house.alice, { type: 'update', ...proposalOf(2) })
    expect(house.responseTo(again)).toEqual(refused('version-old'))
  })

  test('applies the highest version that arrived while it was busy', () => {
    follow(1)
    house.order(house.alice, { type: 'update', ...proposalOf(2) })
    const waiting = [3, 5, 4].map((version) => house.order(house.alice, { type: 'update', ...proposalOf(version) }))
    expect(waiting.map(house.responseTo)).toEqual([undefined, undefined, undefined])
    expect(house.end()).toEqual([
      { type: 'apply', orderId: waiting[1], proposal: { ...proposalOf(5), isAutomatic: true } },
    ])
    house.end()
    expect([waiting[0], waiting[2]].map((id) => house.responseTo(id ?? ''))).toEqual([
      refused('version-old'),
      refused('version-old'),
    ])
  })

  test.each<readonly [string, () => void]>([
    [
      'an undo',
      () => {
        const orderId = house.order(house.alice, { type: 'plan-undo' })
        const proposal = { ...proposalOf(1), isUndo: true }
        const result = { changes: [], diagnostics: [] }
        house.happen({ type: 'planned', orderId, ticket: 'back', proposal, snapshot: house.snapshot, result })
        house.order(house.alice, { type: 'apply', ticket: 'back' })
        house.end('undone', contextOf(1))
      },
    ],
    [
      'another context',
      () => {
        house.order(house.alice, { type: 'apply', ticket: house.plan(house.alice, 9, 'ctx_other') })
        house.end()
      },
    ],
    [
      'an older version',
      () => {
        house.order(house.alice, { type: 'apply', ticket: house.plan(house.alice, 1) })
        house.end()
      },
    ],
    [
      'a person who goes back by hand',
      () => {
        house.snapshot = { ...house.snapshot, fingerprint: 'by hand', context: contextOf(1) }
      },
    ],
    [
      'its owner who says so',
      () => {
        house.order(house.alice, { type: 'follow', ticket: house.inspect(house.alice), isFollowing: false })
      },
    ],
  ])('is stopped by %s', (_, stop) => {
    follow(2)
    expect(follows()).toBe(true)
    stop()
    expect(follows()).toBe(false)
    const update = house.order(house.alice, { type: 'update', ...proposalOf(20) })
    expect(house.responseTo(update)).toEqual(refused('not-following'))
  })

  test('cannot be turned on again by a replay', () => {
    follow(2)
    const turn = (isFollowing: boolean) =>
      ({ type: 'follow', ticket: house.inspect(house.alice), isFollowing }) as const
    const on = turn(true)
    house.order(house.alice, on)
    house.order(house.alice, turn(false))
    expect([house.responseTo(house.order(house.alice, on)), follows()]).toEqual([refused('ticket-stale'), false])
  })

  test('needs a context with a version first', () => {
    const orderId = house.order(house.alice, { type: 'follow', ticket: house.inspect(house.alice), isFollowing: true })
    expect(house.responseTo(orderId)).toEqual(refused('no-context'))
  })
})
